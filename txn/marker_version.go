package txn

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// markerVersionsTag is a tagged field that Gracchus adds at the end of a WriteTxnMarkers request.
// It has the TransactionVersion of each marker, one byte each.
//
// The tag is needed because our brokers send the request in API version 1, the newest that Kafka 3.9 knows.
// That API version has no field TransactionVersion. Kafka skips the tag. A marker whose TransactionVersion is
// missing or 0 counts as transaction version 1.
//
// In transaction version 2, a transaction usually ends with a new producer epoch. But the receiver cannot infer the version from the
// epoch, because Kafka 3.9 and operators end such transactions without a new epoch.
const markerVersionsTag = 10_000

// tagMarkerVersions adds the tag to a request, if it has a marker of transaction version 2. list has one element for each of
// req.Markers, in the same order.
func tagMarkerVersions(req *kmsg.WriteTxnMarkersRequest, list []queuedMarkers) {
	if !slices.ContainsFunc(list, func(queued queuedMarkers) bool { return queued.version2 }) {
		return
	}
	versions := make([]byte, len(list)) // the other markers keep 0
	for i, queued := range list {
		if queued.version2 {
			versions[i] = Version2
		}
	}
	req.UnknownTags.Set(markerVersionsTag, versions)
}

// ReadMarkerVersions sets the TransactionVersion of the markers in a request of API version 1, if the request
// has the tag.
func ReadMarkerVersions(req *kmsg.WriteTxnMarkersRequest) {
	if req.Version != 1 {
		return
	}
	req.UnknownTags.Each(func(tag uint32, versions []byte) {
		if tag != markerVersionsTag || len(versions) != len(req.Markers) {
			return
		}
		for i, v := range versions {
			req.Markers[i].TransactionVersion = int8(v)
		}
	})
}
