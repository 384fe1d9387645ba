package protocol

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// ParseResponseHeader splits the response to a request of that key and version, without its four
// bytes of size, into correlation id and body. The body aliases the frame. Errors wrap
// ErrMalformed.
func ParseResponseHeader(frame []byte, key APIKey, version int16) (correlationID int32, body []byte, err error) {
	r := wire.NewReader(frame, hasResponseTags(key, version))
	correlationID = r.Int32()
	r.Tags(nil) // skips the tagged fields, if the header has any
	if err := r.Err(); err != nil {
		return 0, nil, fmt.Errorf("header of the response to %v: %w", key, err)
	}
	return correlationID, r.Rest(), nil
}

// hasResponseTags reports whether the header of a response has tagged fields. The header of
// ApiVersions never has them, because a client reads it before it knows the broker's versions
// (KIP-511).
func hasResponseTags(key APIKey, version int16) bool {
	return key != ApiVersions && isFlexible(key, version)
}

// DecodeResponse decodes the body of a response into resp. The caller must have set the version of
// resp. Byte slices of resp alias body; strings are copies.
//
// It first checks that the body really has the fields that it announces. Otherwise kmsg would loop for as many tagged fields as
// a broken peer claims. responseShapes has a shape for each API whose responses a broker reads.
//
// The error wraps ErrUnknownAPIKey if responseShapes lacks the key, and otherwise ErrMalformed.
func DecodeResponse(resp kmsg.Response, body []byte) error {
	key := APIKey(resp.Key())
	version := resp.GetVersion()
	const unlimitedElements = math.MaxInt
	if _, err := checkShape(responseShapes[:], key, version, body, unlimitedElements); err != nil {
		return fmt.Errorf("decode response to %v of version %d: %w", key, version, err)
	}
	if err := resp.ReadFrom(body); err != nil {
		return fmt.Errorf("decode response to %v of version %d: %w: %w", key, version, ErrMalformed, err)
	}
	return nil
}

// maxResponseElements limits the structures and strings that CheckResponse accepts. An element of
// three bytes on the wire can take a hundred bytes when it is decoded.
const maxResponseElements = 2_000_000

// CheckResponse is like ParseResponseHeader, for a caller that decodes the body itself. It checks
// the body as DecodeResponse does, and also limits the number of its elements.
func CheckResponse(frame []byte, key APIKey, version int16) (correlationID int32, body []byte, err error) {
	if correlationID, body, err = ParseResponseHeader(frame, key, version); err != nil {
		return 0, nil, err
	}
	if _, err := checkShape(responseShapes[:], key, version, body, maxResponseElements); err != nil {
		return 0, nil, fmt.Errorf("the response to %v cannot be read: %w", key, err)
	}
	return correlationID, body, nil
}

// LastResponseVersion returns the highest version that CheckResponse knows, or −1 if responseShapes lacks the API.
func LastResponseVersion(key APIKey) int16 {
	if key < 0 || int(key) >= len(responseShapes) || responseShapes[key].fields == nil {
		return -1
	}
	return responseShapes[key].last
}
