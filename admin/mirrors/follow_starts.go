package mirrors

import (
	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// When an existing topic begins to follow, it loses its records below the source's log start offset. They are "trimmed". This file
// finds such records beforehand.

type startFindings struct {
	refusals, warnings Obstacles
	trims              []OffsetRange // the offsets that will be deleted here
}

// compareStarts checks each log of a topic against the source's log start offset. The check is needed because retention may have
// deleted the records that both logs had in common, which leaves a leader nothing to compare. If the source's log starts at 100:
//
//	the log here  the result
//	120 to 150    a warning, because 100 to 119 will not be copied
//	empty at 120  a refusal, unless the topic is fenced
//	80 to 150     80 to 99 are trimmed
//	50 to 80      all are trimmed, which needs f.Discard
//
// A mirror with its own retention trims nothing. It refuses the log "50 to 80", because 81 to 99 would be missing in the middle.
func (f *Follow) compareStarts(m *Mirror, topic string, c mirrorstatus.Candidate, logs admin.Logs) (found startFindings, _ error) {
	keepsOlderRecords := m.OwnRetention()
	partitionsHere := max(len(logs.Ends[topic]), 1) // at least one, so that Bounds reports a missing topic
	for i, sourceStart := range c.SourceStarts {
		if i >= partitionsHere { // only the source has the remaining partitions
			break
		}
		name := Topic{Name: topic}.partitionName(i)
		start, end, err := logs.Bounds(topic, int32(i))
		if err != nil {
			return startFindings{}, err
		}
		isEmpty := start == end
		startsLater := start > sourceStart
		hasOlderRecords := start < min(end, sourceStart)
		switch {
		case startsLater && isEmpty && !c.Fenced:
			// Nothing shows that the log's offsets belong to the same records as the source's. A fenced topic needs no such proof,
			// because it is known to have moved to the source.
			found.refusals.addLasting(name, "no record is left here to compare with the source's; delete the topic to copy it again")
		case startsLater:
			found.warnings.add(name, "the log starts later here than at the source; to get the older records, delete the topic")
		case !hasOlderRecords: // there is nothing to trim
		case keepsOlderRecords:
			if leavesGap := end < sourceStart; leavesGap { // between the kept records and the copied ones
				found.refusals.addLasting(name, "the log ends at %d, and the source's starts at %d; "+
					"save the records, and delete the topic to copy it again", end, sourceStart)
			}
		case end <= sourceStart && !f.Discard: // all records would be trimmed, and the source may never have had them
			found.refusals.addLasting(name, "only this cluster has the offsets %d to %d, because the source's log starts at %d; "+
				"save them, and add --discard", start, end-1, sourceStart)
		default:
			found.trims = append(found.trims, OffsetRange{
				TopicPartition: protocol.TopicPartition{Topic: topic, Partition: int32(i)},
				Offset:         start,
				End:            min(end, sourceStart),
			})
		}
	}
	return found, nil
}
