package commitlog

import (
	"math/bits"

	"github.com/gracchus-mq/gracchus/protocol"
)

// IsOtherTopic reports whether a log with the stored id belongs to another topic than the one with id. A zero id is unknown, and
// matches every id. So does an id in which the disk has flipped a bit; [Metadata.SetTopicID] repairs that.
func IsOtherTopic(stored, id protocol.TopicID) bool {
	return !stored.IsZero() && !id.IsZero() && stored != id && !isFlippedID(stored, id)
}

// isFlippedID reports whether the text of stored is that of id with one flipped bit. partition.metadata needs no checksum for that: an
// id has 122 random bits, so no two topics have such similar ones. That does not hold for ids that are no random UUIDs.
func isFlippedID(stored, id protocol.TopicID) bool {
	isRandom := id[6]>>4 == 4 && id[8]>>6 == 2 // the version and the variant of the UUID
	if !isRandom {
		return false
	}
	a, b := stored.String(), id.String()
	if last := len(a) - 1; a[:last] == b[:last] { // parsing has dropped four bits of the last character, so its flip can look larger
		return a != b
	}
	differing := 0
	for i := range len(a) {
		differing += bits.OnesCount8(a[i] ^ b[i])
	}
	return differing == 1
}

// reportDamagedID reports that the log has stopped using the content of partition.metadata.
func (m *Metadata) reportDamagedID(reason error) {
	m.reportRewritten(metadataFile, reason, "the file is written anew, with the topic id from the controller")
}
