package moves

import (
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// Later releases must be able to read the format of notes.

var sides = [2]string{"leader", "follower"}

func rateName(side string) string { return side + ".replication.throttled.rate" }
func listName(side string) string { return side + ".replication.throttled.replicas" }

// note saves the value that a setting had before a move. It is stored as a property in the configuration that all brokers
// share. Brokers store such an unknown property, but never return its value. The whole note is therefore in the property's
// name. For example, this note says that the leader rate of broker 3 was 1000000:
//
//	gracchus.moves.restore/broker/3/leader/1000000
//
// A topic usually needs no note, because its list keeps the operator's entries. But a list that would exceed maxList is replaced
// by * during the move, and a note then saves the old list.
type note struct {
	kind     string // "broker" or "topic"
	resource string // the broker's id or the topic's name
	side     string
	before   string // "" if it was not set
}

const notePrefix = diagnose.ThrottleNote

func (n note) name() string {
	return strings.Join([]string{notePrefix, n.kind, n.resource, n.side, n.before}, "/")
}

func parseNote(name string) (n note, ok bool) {
	parts := strings.Split(name, "/")
	if len(parts) != 5 || parts[0] != notePrefix || !slices.Contains(sides[:], parts[3]) {
		return note{}, false
	}
	n = note{kind: parts[1], resource: parts[2], side: parts[3], before: parts[4]}
	_, isBroker := n.broker()
	ok = isBroker || n.kind == "topic"
	return n, ok
}

// broker returns the broker that the note is about, if it is about one.
func (n note) broker() (int32, bool) {
	id, err := strconv.ParseInt(n.resource, 10, 32)
	return int32(id), n.kind == "broker" && err == nil
}

type notes []note

// withoutSettingsOf returns the notes that are new: it drops a note if one of the stored notes is about the same setting.
func (all notes) withoutSettingsOf(stored notes) notes {
	return slices.DeleteFunc(slices.Clone(all), func(n note) bool {
		return slices.ContainsFunc(stored, func(s note) bool { return s.kind == n.kind && s.resource == n.resource && s.side == n.side })
	})
}

// brokers returns the brokers whose rates a move has set.
func (all notes) brokers() []int32 {
	ids := []int32{}
	for _, n := range all {
		if id, ok := n.broker(); ok {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
