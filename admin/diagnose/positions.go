package diagnose

import "fmt"

// Position is where a group or a queue goes on in a partition.
type Position struct {
	Group     string
	IsQueue   bool
	Topic     string
	Partition int32
	Offset    int64 // the committed offset, or a queue's start offset
	End       int64 // of the log, read after Offset; negative if unknown
}

// IsBeyondEnd reports whether the group would skip the next records of the log.
func (p Position) IsBeyondEnd() bool { return p.End >= 0 && p.Offset > p.End }

// PositionsBeyondEnd returns one problem for the groups whose offset is beyond the end of a log, and one for such queues.
func PositionsBeyondEnd(positions []Position) []Problem {
	var found causes[bool]
	groups := map[bool]map[string]bool{false: {}, true: {}} // by IsQueue
	for _, p := range positions {
		if !p.IsBeyondEnd() {
			continue
		}
		groups[p.IsQueue][p.Group] = true
		found.add(p.IsQueue, func() string {
			return fmt.Sprintf("%s in %s-%d (offset %d, end %d)", p.Group, p.Topic, p.Partition, p.Offset, p.End)
		})
	}
	return found.problems(func(isQueue bool, _ int) Problem {
		who := number(len(groups[isQueue]), "group has", "groups have")
		members := "consumers"
		if isQueue {
			who = number(len(groups[isQueue]), "queue has", "queues have")
			members = "workers"
		}
		return Problem{
			Level: Warning,
			Check: CheckOffsetBeyondEnd,
			What:  fmt.Sprintf("%s an offset beyond the end of a log, so new records below that offset can be skipped.", who),
			Do: fmt.Sprintf("Stop the %s, and run `gracchus group reset-offsets GROUP --topic TOPIC:PARTITION --to-datetime TIME --execute` "+
				"with a time before the log became shorter.", members),
		}
	})
}
