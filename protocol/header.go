package protocol

import (
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

var (
	// ErrUnknownAPIKey means that a request has an unknown key. The format of its header is then
	// unknown too, so nothing after the correlation id can be read. Kafka closes the connection.
	ErrUnknownAPIKey = errors.New("unknown API key")
	// ErrMalformed means that bytes from a peer violate the protocol.
	ErrMalformed = wire.ErrMalformed
	// ErrTooManyElements says that a request has more elements in its arrays than
	// the receiver wants to decode.
	ErrTooManyElements = errors.New("too many elements in its arrays")
)

// RequestHeader is the header that precedes the body of every request. KIP-482 defines its flexible
// form.
type RequestHeader struct {
	Key           APIKey
	Version       int16
	CorrelationID int32
	// ClientID is empty both for an empty and for an absent id.
	ClientID string
}

// neverFlexible marks keys whose headers carry no tagged fields in any version. It is above all real versions.
const neverFlexible = 127

// firstFlexible holds, by API key, the first version whose request and response
// carry tagged fields in their headers (the ApiVersions response excepted). A
// test compares it with kmsg.
var firstFlexible = [...]int8{
	Produce: 9, Fetch: 12, ListOffsets: 6, Metadata: 9,
	LeaderAndIsr: 4, StopReplica: 2, UpdateMetadata: 6, ControlledShutdown: 3,
	OffsetCommit: 8, OffsetFetch: 6, FindCoordinator: 3, JoinGroup: 6,
	Heartbeat: 4, LeaveGroup: 4, SyncGroup: 4, DescribeGroups: 5,
	ListGroups: 3, SaslHandshake: neverFlexible, ApiVersions: 3, CreateTopics: 5,
	DeleteTopics: 4, DeleteRecords: 2, InitProducerId: 2, OffsetForLeaderEpoch: 4,
	AddPartitionsToTxn: 3, AddOffsetsToTxn: 3, EndTxn: 3, WriteTxnMarkers: 1,
	TxnOffsetCommit: 3, DescribeAcls: 2, CreateAcls: 2, DeleteAcls: 2,
	DescribeConfigs: 4, AlterConfigs: 2, AlterReplicaLogDirs: 2, DescribeLogDirs: 2,
	SaslAuthenticate: 2, CreatePartitions: 2, CreateDelegationToken: 2, RenewDelegationToken: 2,
	ExpireDelegationToken: 2, DescribeDelegationToken: 2, DeleteGroups: 2, ElectLeaders: 2,
	IncrementalAlterConfigs: 1, OffsetDelete: neverFlexible, DescribeClientQuotas: 1, AlterClientQuotas: 1,
	BeginQuorumEpoch: 1, EndQuorumEpoch: 1,
	// The highest known key is listed to give the array its length. All keys that are not listed are flexible from version 0.
	StreamsGroupTopologyDescriptionUpdate: 0,
}

func isFlexible(key APIKey, version int16) bool { return version >= int16(firstFlexible[key]) }

// ParseRequestHeader splits a frame, without its four bytes of size, into header
// and body; the body aliases the frame.
//
// If the key is unknown the error wraps ErrUnknownAPIKey, and key, version and
// correlation id of the header are set. A frame that ends too early, or whose
// tagged fields do not fit, gives ErrMalformed.
func ParseRequestHeader(frame []byte) (h RequestHeader, body []byte, err error) {
	return ParseRequestHeaderReusing(frame, "")
}

// ParseRequestHeaderReusing is like ParseRequestHeader, but avoids allocating the client id. The
// requests of a connection nearly always carry the same id. If the frame's id equals clientID, the
// header gets that string.
func ParseRequestHeaderReusing(frame []byte, clientID string) (h RequestHeader, body []byte, err error) {
	r := wire.NewReader(frame, false) // false: the fields before the tagged fields never have the flexible encoding
	h.Key = APIKey(r.Int16())
	h.Version = r.Int16()
	h.CorrelationID = r.Int32()
	if r.Failed() {
		return h, nil, fmt.Errorf("request header of %d bytes: %w", len(frame), ErrMalformed)
	}
	if h.Key < 0 || int(h.Key) >= len(firstFlexible) {
		return h, nil, fmt.Errorf("request with key %d, version %d: %w", int16(h.Key), h.Version, ErrUnknownAPIKey)
	}
	if h.Version < 0 && h.Key != ApiVersions { // ApiVersions accepts any version
		return h, nil, fmt.Errorf("%s request with version %d: %w", h.Key, h.Version, ErrMalformed)
	}
	if h.Key == ControlledShutdown && h.Version == 0 {
		return h, r.Rest(), nil // the one request that has no client id
	}
	if n := r.Int16(); n >= 0 { // the client id's length, or −1 for null; it is an int16 even in the flexible header
		if id := r.Take(int(n)); string(id) == clientID { // the comparison does not allocate
			h.ClientID = clientID
		} else {
			h.ClientID = string(id)
		}
	}
	if isFlexible(h.Key, h.Version) {
		// Continue with a flexible reader. An error of the first reader is not lost: Rest is empty then, so the new one fails too.
		r = wire.NewReader(r.Rest(), true)
		r.Tags(nil) // skips the tagged fields
	}
	if err := r.Err(); err != nil {
		return h, nil, fmt.Errorf("%s request, client id and tagged fields of the header: %w", h.Key, err)
	}
	return h, r.Rest(), nil
}

// AppendResponseHeader appends the header of the response to a request of that key and version,
// without the four bytes of size.
func AppendResponseHeader(dst []byte, key APIKey, version int16, correlationID int32) []byte {
	dst = wire.AppendInt32(dst, correlationID)
	return wire.AppendNoTags(dst, hasResponseTags(key, version))
}
