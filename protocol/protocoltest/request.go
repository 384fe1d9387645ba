// Package protocoltest encodes requests for tests that need their bytes.
package protocoltest

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Request returns a whole request, with its size. It panics if the request cannot be encoded.
func Request(correlationID int32, clientID string, req kmsg.Request) []byte {
	frame, err := protocol.AppendRequest(nil, correlationID, clientID, req)
	if err != nil {
		panic(err)
	}
	return frame
}
