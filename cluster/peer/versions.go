package peer

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// version says how a broker chooses the version of a request to another broker. As in Kafka, most versions are fixed by
// inter.broker.protocol.version, here 3.9-IV0. The others are negotiated: the broker asks the receiver with ApiVersions,
// once per connection, and takes the highest version that both support.
type version struct {
	max       int16 // the fixed version, or the highest one to negotiate
	min       int16 // used only if negotiate is set
	negotiate bool
	// likeClient means that the request looks like that of a client. At its connection limits, the receiver serves it only if an
	// ApiVersions request on that connection has named the software of brokers.
	likeClient bool
}

// versionOf returns false for requests that brokers do not send to each other.
func versionOf(key int16) (version, bool) {
	switch kmsg.Key(key) {
	case kmsg.Produce: // a broker forwards the records of relay topics to other topics
		return version{max: 8}, true
	case kmsg.Fetch:
		return version{max: 17, likeClient: true}, true
	case kmsg.ListOffsets:
		return version{max: 9}, true
	case kmsg.LeaderAndISR:
		return version{max: 7}, true
	case kmsg.StopReplica:
		return version{max: 4}, true
	case kmsg.UpdateMetadata:
		return version{max: 8}, true
	case kmsg.ControlledShutdown:
		return version{max: 3}, true
	case kmsg.OffsetForLeaderEpoch:
		return version{max: 4}, true
	case kmsg.AddPartitionsToTxn:
		return version{min: 4, max: 5, negotiate: true}, true
	case kmsg.DescribeConfigs: // brokers ask each other for status reports, such as those about share groups
		return version{max: 4, likeClient: true}, true
	case kmsg.WriteTxnMarkers:
		return version{max: 1}, true
	case kmsg.AlterPartition:
		return version{min: 0, max: 3, negotiate: true}, true
	case kmsg.ReadShareGroupStateSummary, kmsg.WriteShareGroupState: // negotiated, because Kafka 3.9 lacks these requests
		return version{min: 1, max: 1, negotiate: true}, true
	case kmsg.AllocateProducerIDs, kmsg.InitializeShareGroupState, kmsg.ReadShareGroupState, kmsg.DeleteShareGroupState:
		return version{min: 0, max: 0, negotiate: true}, true
	}
	return version{}, false
}

type versionRange struct{ min, max int16 }

// chooseVersion sets the request's version. offered has the receiver's versions by API key. It is nil for requests that are not
// negotiated.
//
// If the caller has already set a version above zero, that version is an upper limit. Fetch and AlterPartition need the limit for
// topics without an id, because their newer versions name topics by id.
func chooseVersion(req kmsg.Request, v version, offered map[int16]versionRange) error {
	highest := v.max
	if requested := req.GetVersion(); requested > 0 && requested < highest {
		highest = requested
	}
	if v.negotiate {
		r, ok := offered[req.Key()]
		if !ok {
			return fmt.Errorf("%s: %w: the broker does not support it", kmsg.NameForKey(req.Key()), ErrUnsupportedVersion)
		}
		lowest := max(v.min, r.min)
		highest = min(highest, r.max)
		if highest < lowest {
			return fmt.Errorf("%s: %w", kmsg.NameForKey(req.Key()), ErrUnsupportedVersion)
		}
	}
	req.SetVersion(highest)
	return nil
}
