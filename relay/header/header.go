// Package header names and parses the record headers with which producers use a relay topic. The names and values of the headers are
// stable, but other projects cannot rely on the Go API of this package. Package relay defines the words of relay topics, such as
// "decision" and "check".
package header

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Producers set these headers.
const (
	Action  = "relay.action"   // see Verb
	ID      = "relay.id"       // the name by which a decision refers to a record
	DelayMS = "relay.delay.ms" // the record is due this long after its append
	AtMS    = "relay.at.ms"    // the record is due at this Unix time
	Key     = "relay.key"      // the routing key, in place of the record's key
	DedupID = "relay.dedup.id" // a later record with the same value is dropped within the deduplication window
)

// The broker sets these headers in forwarded records. It ignores those that a producer sends, so such a record can be produced
// again as it is.
const (
	Source = "relay.source" // topic:partition:offset of the original record
	Check  = "relay.check"  // in a check: its number, from 1
	Error  = "relay.error"  // in a record that could not be passed on: the reason
	Target = "relay.target" // in such a record: the topic that should have got it, if any
)

const (
	prefix     = "relay."
	maxIDBytes = 255
	maxHeaders = 10_000 // limits the memory of a forwarded record; a small compressed batch can expand to very many headers
	absent     = -1     // delayMS or atMS of a record without that header
)

// Verb is the value of the header relay.action.
type Verb uint8

// None means that the header is missing. Half marks a half message. Commit, Rollback and Cancel are the decisions.
const (
	None Verb = iota
	Half
	Commit
	Rollback
	Cancel
)

var verbs = map[string]Verb{"half": Half, "commit": Commit, "rollback": Rollback, "cancel": Cancel}

// IsDecision reports whether the record commits, rolls back or cancels another record.
func (v Verb) IsDecision() bool { return v >= Commit }

// Values are the relay headers of one record. The slices point into the record.
type Values struct {
	Action     Verb
	ID         []byte // nil if the record has none
	RoutingKey []byte // relay.key, or else the record's key
	DedupID    []byte // nil if the record has none

	delayMS, atMS int64
}

// optional is the value of a header that may be missing. If the header is repeated, the last value
// counts.
type optional struct {
	value []byte
	given bool
}

// Parse reads the relay headers of a record. The error is a sentence for the producer.
func Parse(r record.Record) (Values, error) {
	v := Values{RoutingKey: r.Key}
	if r.HeaderCount > maxHeaders {
		return v, fmt.Errorf("the record has %d headers, and a relay topic takes at most %d", r.HeaderCount, maxHeaders)
	}
	var action, id, dedup, delay, at optional
	for h := range r.Headers() {
		if !bytes.HasPrefix(h.Key, []byte(prefix)) {
			continue
		}
		switch string(h.Key) {
		case Action:
			action = optional{h.Value, true}
		case ID:
			id = optional{h.Value, true}
		case DelayMS:
			delay = optional{h.Value, true}
		case AtMS:
			at = optional{h.Value, true}
		case Key:
			v.RoutingKey = h.Value
		case DedupID:
			dedup = optional{h.Value, true}
		case Source, Check, Error, Target: // set by the broker; ignored
		default:
			return v, fmt.Errorf("there is no header %.100q; names that begin with %q are reserved", h.Key, prefix)
		}
	}
	v.Action = verbs[string(action.value)]
	v.ID = id.value
	v.DedupID = dedup.value
	switch {
	case action.given && v.Action == None:
		return v, fmt.Errorf("%s must be half, commit, rollback or cancel, not %.50q", Action, action.value)
	case action.given && !id.given:
		return v, fmt.Errorf("%s needs the header %s", Action, ID)
	case id.given && (len(id.value) == 0 || len(id.value) > maxIDBytes):
		return v, fmt.Errorf("%s must have 1 to %d bytes, not %d", ID, maxIDBytes, len(id.value))
	case dedup.given && (len(dedup.value) == 0 || len(dedup.value) > maxIDBytes):
		return v, fmt.Errorf("%s must have 1 to %d bytes, not %d", DedupID, maxIDBytes, len(dedup.value))
	case delay.given && at.given:
		return v, fmt.Errorf("a record cannot have both %s and %s", DelayMS, AtMS)
	}
	var err error
	if v.delayMS, err = delay.milliseconds(DelayMS); err != nil {
		return v, err
	}
	v.atMS, err = at.milliseconds(AtMS)
	return v, err
}

func (o optional) milliseconds(name string) (int64, error) {
	if !o.given {
		return absent, nil
	}
	n, err := strconv.ParseUint(string(o.value), 10, 62) // 62 bits, so that adding a time cannot overflow
	if err != nil {
		return absent, fmt.Errorf("%s must be a decimal number of milliseconds that is not negative, not %.50q", name, o.value)
	}
	return int64(n), nil
}

// Due returns the Unix time in ms at which a record with this append time is due.
func (v *Values) Due(appendMS int64, s *relayconfig.Settings) int64 {
	switch {
	case v.atMS != absent:
		return v.atMS
	case v.delayMS != absent:
		return appendMS + v.delayMS
	}
	return appendMS + s.DelayMS
}

// Allowed returns an error if the topic's settings do not allow the record. The error is a sentence
// for the producer.
func (v *Values) Allowed(appendMS int64, s *relayconfig.Settings) error {
	if v.Action.IsDecision() { // the checks below concern only records that are passed on
		return nil
	}
	if v.DedupID != nil && s.DedupWindowMS == 0 {
		return fmt.Errorf("%s needs the topic setting %s", DedupID, relayconfig.DedupWindowMS)
	}
	if v.Action == Half && s.CheckTopic == "" {
		return fmt.Errorf("half messages need the topic setting %s", relayconfig.CheckTopic)
	}
	if delay := v.Due(appendMS, s) - appendMS; delay > s.MaxDelayMS {
		return fmt.Errorf("the delay of %d ms is above %s, which is %d", delay, relayconfig.MaxDelayMS, s.MaxDelayMS)
	}
	return nil
}

// IsKept reports whether a forwarded record keeps the original's header with this name. It must not keep DedupID: if somebody
// produced it to the relay topic again, it would be dropped as a duplicate.
func IsKept(name []byte) bool {
	switch string(name) {
	case Action, DelayMS, AtMS, DedupID, Source, Check, Error, Target:
		return false
	}
	return true
}
