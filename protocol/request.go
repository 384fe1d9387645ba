package protocol

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// stopReplicaKRaft is the version of StopReplica that has the flag IsKRaftController (KIP-866).
// Kafka puts that byte between the controller's id and its epoch, but kmsg puts it after the epoch.
// This file moves the byte when it encodes and decodes. Otherwise epoch 1 would be read as 256.
const stopReplicaKRaft = 4

// WriteRequest writes a whole request to w, in one call.
func WriteRequest(w io.Writer, correlationID int32, clientID string, req kmsg.Request) error {
	frame, err := AppendRequest(nil, correlationID, clientID, req)
	if err != nil {
		return err
	}
	_, err = w.Write(frame)
	return err
}

// AppendRequest appends a whole request to dst: size, header, body. The error wraps ErrLongString.
func AppendRequest(dst []byte, correlationID int32, clientID string, req kmsg.Request) ([]byte, error) {
	start := len(dst)
	key := APIKey(req.Key())
	version := req.GetVersion()
	dst = append(dst, 0, 0, 0, 0) // the size, which is filled in below
	dst = wire.AppendInt16(dst, int16(key))
	dst = wire.AppendInt16(dst, version)
	dst = wire.AppendInt32(dst, correlationID)
	if key != ControlledShutdown || version != 0 { // version 0 of ControlledShutdown is the only request without a client id
		// The client id is never a compact string, not even in the flexible header.
		dst = wire.AppendString(dst, clientID, false)
	}
	dst = wire.AppendNoTags(dst, req.IsFlexible())
	body := len(dst)
	dst = req.AppendTo(dst)
	if dst == nil {
		return nil, fmt.Errorf("encode a request of %v: %w", key, ErrLongString)
	}
	if key == StopReplica && version == stopReplicaKRaft {
		// kmsg has written: id (4 bytes), epoch (4), flag (1). Reorder that to: id, flag, epoch.
		epoch := [4]byte(dst[body+4:])
		dst[body+4] = dst[body+8]
		copy(dst[body+5:], epoch[:])
	}
	wire.PutInt32(dst[start:], int32(len(dst)-start-4))
	return dst, nil
}

// DecodeRequest decodes the body that ParseRequestHeader returned. Byte slices
// of the request alias body; strings are copies.
//
// The body is first checked against the request's shape, so that the decoder allocates only for elements whose bytes are really
// there. Decoding therefore allocates at most a few dozen bytes for each byte of the body.
//
// The error wraps ErrUnknownAPIKey if the key has no shape, and otherwise ErrMalformed.
func DecodeRequest(h RequestHeader, body []byte) (kmsg.Request, error) {
	return DecodeRequestWithin(h, body, math.MaxInt)
}

// DecodeRequestWithin is like DecodeRequest, but limits the total number of elements in the
// request's arrays, including nested ones. Arrays of numbers do not count. The limit matters
// because the smallest elements take a byte or two on the wire, and a hundred times as much once
// they are decoded, looked up and answered.
//
// In addition to the errors of DecodeRequest, it can return ErrTooManyElements.
func DecodeRequestWithin(h RequestHeader, body []byte, elements int) (kmsg.Request, error) {
	if _, err := CheckRequest(h, body, elements); err != nil {
		return nil, err
	}
	return DecodeChecked(h, body)
}

// Contents counts the elements in the arrays of a request.
type Contents struct {
	Elements int // structures and strings; an unknown tagged field counts as several, for the memory that it takes decoded
	Numbers  int // the elements of arrays of numbers
}

// CheckRequest is the first half of DecodeRequestWithin: it checks the body and counts its elements, and allocates nothing. A
// caller can thus learn the cost of a request before it calls DecodeChecked.
func CheckRequest(h RequestHeader, body []byte, elements int) (Contents, error) {
	n, err := checkShape(shapes[:], h.Key, h.Version, body, elements)
	if errors.Is(err, ErrTooManyElements) {
		err = fmt.Errorf("%w: at most %d are taken", err, elements)
	}
	if err != nil {
		return n, fmt.Errorf("decode %v request of version %d: %w", h.Key, h.Version, err)
	}
	return n, nil
}

// DecodeChecked decodes a body for which CheckRequest has returned no error.
func DecodeChecked(h RequestHeader, body []byte) (kmsg.Request, error) {
	if h.Key == StopReplica && h.Version == stopReplicaKRaft {
		// The body begins with: id (4 bytes), flag (1), epoch (4). Reorder a copy to what kmsg expects: id, epoch, flag.
		body = slices.Clone(body) // CheckRequest has made sure that there are at least nine bytes
		kraft := body[4]
		copy(body[4:8], body[5:9])
		body[8] = kraft
	}
	req := kmsg.RequestForKey(int16(h.Key))
	if req == nil {
		return nil, fmt.Errorf("decode request with key %d: %w", int16(h.Key), ErrUnknownAPIKey)
	}
	req.SetVersion(h.Version)
	if err := req.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("decode %v request of version %d: %w: %w", h.Key, h.Version, ErrMalformed, err)
	}
	return req, nil
}
