package moves

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/cli/moves/plan"
)

// Moves add entries to a topic's lists of throttled replicas, in which the operator may have entries already. Later releases must
// be able to read the format.

// In the list of a topic, the entries of moves stand between these two marks. The marks have the form "partition:broker" of an
// entry, so that brokers accept them, but name brokers that do not exist.
const (
	beginMark = "0:2147483646"
	endMark   = "0:2147483647"
)

// maxList limits the length of a list, in bytes. A string of Kafka's protocol has up to 32,767 bytes.
const maxList = 30_000

// splitList separates the operator's entries of a list from those of moves.
func splitList(list string) (operatorsList string, entriesOfMoves []string, hasMarks bool) {
	var operatorsEntries []string
	isBetweenMarks := false
	for entry := range strings.SplitSeq(list, ",") {
		entry = strings.TrimSpace(entry)
		switch {
		case entry == beginMark || entry == endMark:
			isBetweenMarks = entry == beginMark
			hasMarks = true
		case isBetweenMarks:
			entriesOfMoves = append(entriesOfMoves, entry)
		case entry != "":
			operatorsEntries = append(operatorsEntries, entry)
		}
	}
	return strings.Join(operatorsEntries, ","), entriesOfMoves, hasMarks
}

// joinList is the reverse of splitList.
func joinList(operatorsList string, entriesOfMoves []string) string {
	entries := slices.Concat([]string{operatorsList, beginMark}, entriesOfMoves, []string{endMark})
	return strings.TrimPrefix(strings.Join(entries, ","), ",") // operatorsList may be empty
}

// entriesBySide has the entries for the two lists of one topic, in the order of sides.
type entriesBySide [2][]string

// entriesOf returns the entries "partition:broker" that moves add to the lists of each topic.
// The leader side gets the old replicas, and the follower side the new ones.
func entriesOf(moves []plan.Move) map[string]*entriesBySide {
	all := map[string]*entriesBySide{}
	for _, m := range moves {
		if len(m.Added()) == 0 { // the move replicates nothing
			continue
		}
		if all[m.Topic] == nil {
			all[m.Topic] = new(entriesBySide)
		}
		for side, brokers := range [2][]int32{m.From, m.Added()} {
			for _, id := range brokers {
				all[m.Topic][side] = append(all[m.Topic][side], fmt.Sprintf("%d:%d", m.Partition, id))
			}
		}
	}
	return all
}
