package replicastatus

import "hash/fnv"

// Two reports on a topic tell whether retention has overtaken a consumer group, or is about to. Each is a map from the number of a
// partition that the broker leads to its value.
const (
	// LogStartName has a LogStart for each partition.
	LogStartName = "gracchus.log.start"
	// RecordsEndName has the offset after each partition's last record. Only transaction markers and gaps follow it.
	RecordsEndName = "gracchus.records.end"
)

// LogStart is what a leader remembers of the records below its log start offset. It keeps that only in memory.
type LogStart struct {
	// RecordsEnd is the offset after the last deleted record. A group at this offset has missed only transaction markers.
	// It is 0 if no group can miss anything: in a topic that is only compacted, and in a mirror's copy.
	RecordsEnd int64  `json:"recordsEnd"`
	Misses     []Miss `json:"misses,omitempty"` // the latest ones, oldest first
}

// AssumedRecordsEnd is the end of the records below an offset, if nobody can look at the batches. It assumes that the last offset
// is a transaction marker. Many consumers never commit a last marker, and would otherwise seem to lose a record in each idle partition.
func AssumedRecordsEnd(offset int64) int64 { return max(offset-1, 0) }

// Miss is a consumer's fetch of deleted records. The consumer has got OFFSET_OUT_OF_RANGE, and goes on as auto.offset.reset says.
// A fetch names no group, so a coordinator recognizes its groups by the offsets, the time and the client id.
type Miss struct {
	Offset   int64     `json:"offset"`
	LogStart int64     `json:"logStart"` // at the time of the fetch
	Client   ClientSet `json:"client"`
	AgeMS    int64     `json:"ageMs"` // not a time, because the clocks of brokers differ
}

// ClientSet is a set of client ids with a fixed size: each id selects one bit. Two ids can share a bit. Brokers exchange these
// sets, so the hash must not change.
type ClientSet uint64

// AllClients has every client id.
const AllClients = ^ClientSet(0)

// ClientSetOf returns the set of one client id.
func ClientSetOf(clientID string) ClientSet {
	h := fnv.New32a()
	h.Write([]byte(clientID))
	return 1 << (h.Sum32() % 64)
}

// Overlaps reports whether both sets may have an id in common.
func (s ClientSet) Overlaps(other ClientSet) bool { return s&other != 0 }
