package mirrorconfig

import (
	"fmt"
	"strings"
)

// TopicLost is a topic setting. It lists the partitions that may have lost their last records (their "tail") in this cluster, and have
// yet to copy them from the source again. An item is partition:limit:committed:epoch:cause, such as "0:10100:80:100007:power-failure".
const TopicLost = Prefix + "lost"

// LostTail is one item of TopicLost. It has no effect on a log that has reached Limit.
type LostTail struct {
	Limit       int64  // all offsets that were committed here are below it
	Committed   int64  // the offsets below it are known to have been committed here
	LeaderEpoch int32  // of the election that has found the loss
	Cause       string // a replicastatus.Cause
}

// LostTails returns the value of TopicLost by partition, or nil.
func LostTails(settings map[string]string) map[int32]LostTail {
	if settings[TopicMirror] == "" { // the topic has left its mirror, and a broker that does not know TopicLost has not removed it
		return nil
	}
	return parseLost(settings[TopicLost])
}

func parseLost(value string) (tails map[int32]LostTail) {
	for item := range strings.FieldsSeq(value) {
		fields := strings.Split(item, ":")
		if len(fields) < 5 { // a later release may append fields
			continue
		}
		if tails == nil {
			tails = map[int32]LostTail{}
		}
		tails[int32(number(fields[0]))] = LostTail{
			Limit:       number(fields[1]),
			Committed:   number(fields[2]),
			LeaderEpoch: int32(number(fields[3])),
			Cause:       fields[4],
		}
	}
	return tails
}

func formatLost(tails map[int32]LostTail) string {
	items := map[int32]string{}
	for partition, t := range tails {
		items[partition] = fmt.Sprintf("%d:%d:%d:%s", t.Limit, t.Committed, t.LeaderEpoch, t.Cause)
	}
	return formatByPartition(items)
}

// WithLost returns a copy of t that also lists these tails. A partition that is listed already gets a tail that covers both.
func (t Topic) WithLost(added map[int32]LostTail) Topic {
	all := parseLost(t.Lost)
	if all == nil {
		all = map[int32]LostTail{}
	}
	for partition, tail := range added {
		old := all[partition]
		if t.State.IsDiscarding() { // the committed records may be those that the operator gives up
			tail.Committed = 0
		}
		all[partition] = LostTail{
			Limit:       max(old.Limit, tail.Limit),
			Committed:   max(old.Committed, tail.Committed),
			LeaderEpoch: max(old.LeaderEpoch, tail.LeaderEpoch),
			Cause:       tail.Cause,
		}
	}
	t.Lost = formatLost(all)
	return t
}

// WithoutLost returns a copy of t without the tails for which drop returns true.
func (t Topic) WithoutLost(drop func(partition int32, tail LostTail) bool) Topic {
	all := parseLost(t.Lost)
	for partition, tail := range all {
		if drop(partition, tail) {
			delete(all, partition)
		}
	}
	t.Lost = formatLost(all)
	return t
}
