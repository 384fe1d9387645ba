package session

import (
	"bufio"
	"fmt"
	"net"

	"github.com/gracchus-mq/gracchus/security/sasl"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// authenticate runs SASL on a new connection. The server then gives the connection the identity sasl:<name>, which ACLs can name.
// Each step of the client takes the server's last token, and returns the next token to send. xid numbers the requests.
func authenticate(nc net.Conn, in *bufio.Reader, client sasl.Client, maxPacket int) error {
	var response []byte
	for xid := int32(1); ; xid++ {
		token, done, err := client.Step(response)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrAuthFailed, err)
		}
		if token == nil && done { // the last step may or may not have a token to send
			return nil
		}
		response, err = exchangeTokens(nc, in, xid, token, maxPacket)
		if err != nil || done {
			return err
		}
	}
}

func exchangeTokens(nc net.Conn, in *bufio.Reader, xid int32, token []byte, maxPacket int) ([]byte, error) {
	if token == nil {
		token = []byte{} // nil would be sent as null, on which the server fails
	}
	request := zkproto.AppendRequest(nil, zkproto.RequestHeader{XID: xid, Op: zkproto.OpSASL}, &zkproto.SASLToken{Token: token})
	if _, err := nc.Write(request); err != nil {
		return nil, fmt.Errorf("authenticate to zookeeper: %w", err)
	}
	frame, err := zkproto.ReadFrame(in, maxPacket, nil)
	if err != nil {
		return nil, fmt.Errorf("authenticate to zookeeper: %w", err)
	}
	h, body, err := zkproto.ParseResponse(frame)
	switch {
	case err != nil:
		return nil, err
	case h.XID != xid:
		return nil, fmt.Errorf("authenticate to zookeeper: response %d belongs to another request", h.XID)
	case h.Err == zkproto.ErrAuthFailed, h.Err == zkproto.ErrSessionClosedRequiresSASL:
		return nil, fmt.Errorf("%w: %w", ErrAuthFailed, h.Err)
	case h.Err != 0:
		return nil, fmt.Errorf("authenticate to zookeeper: %w", h.Err)
	}
	var response zkproto.SASLToken
	if err := zkproto.Unmarshal(body, &response); err != nil {
		return nil, fmt.Errorf("authenticate to zookeeper: %w", err)
	}
	return response.Token, nil
}
