package doctor

import (
	"encoding/binary"
	"io"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestClusterWithoutBrokers(t *testing.T) {
	t.Parallel()
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	go func() {
		for {
			conn, err := socket.Accept()
			if err != nil {
				return
			}
			go serveEmptyMetadata(conn)
		}
	}()
	check(t, examine(t, socket.Addr().String(), nil), "no-connection: names no brokers")
}

// serveEmptyMetadata responds like a broker that has heard nothing from the controller.
func serveEmptyMetadata(conn net.Conn) {
	defer conn.Close()
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		request := make([]byte, size)
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}
		var resp kmsg.Response = kmsg.NewPtrMetadataResponse()
		if kmsg.Key(binary.BigEndian.Uint16(request)) == kmsg.ApiVersions {
			resp = &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{
				{ApiKey: kmsg.Metadata.Int16(), MaxVersion: 8}, {ApiKey: kmsg.ApiVersions.Int16(), MaxVersion: 3},
			}}
		}
		resp.SetVersion(int16(binary.BigEndian.Uint16(request[2:])))
		body := resp.AppendTo(request[4:8]) // after the correlation id
		if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)); err != nil {
			return
		}
	}
}
