package fault

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Action is what a fault does to a request.
type Action string

const (
	Lose   Action = "lose"   // carry the request out, and then close the connection without the response
	Refuse Action = "refuse" // respond with an error, and do not carry the request out
	Delay  Action = "delay"  // carry the request out, and send the response late
)

// Always is the count of a fault that is never spent.
const Always = -1

// These limits keep all faults of a cluster within one znode.
const (
	MaxFaults    = 100
	maxNameBytes = 255
)

const maxDelay = time.Hour

// Fault is a fault with its hits. Its JSON is a stored format, and the output of "gracchus fault --json".
type Fault struct {
	ID     string `json:"id"`
	Action Action `json:"action"`

	// A request must match each of these four fields that is not empty.
	Request  string `json:"request"` // Kafka's name, such as Produce
	Topic    string `json:"topic"`
	Group    string `json:"group"`
	ClientID string `json:"clientId"`

	Error   string `json:"error"`   // the name of the error of a refusal; "" means the default of each request
	DelayMS int64  `json:"delayMs"` // only for Delay
	Count   int    `json:"count"`   // the number of hits after which the fault is spent, or Always
	Hits    int    `json:"hits"`
}

// Request is a client's request, as far as faults select it.
type Request struct {
	Key      protocol.APIKey
	ClientID string
	Group    string   // "" if the request has none
	Topics   []string // the topics on which the request has an effect
}

// Selects reports whether the fault applies to a request. It does not look at the hits.
func (f *Fault) Selects(r Request) bool {
	k := kindOf(r.Key)
	if k == nil || !f.suits(k) {
		return false
	}
	hasClient := f.ClientID == "" || f.ClientID == r.ClientID
	hasGroup := f.Group == "" || f.Group == r.Group
	hasTopic := !k.hasTopics || slices.ContainsFunc(r.Topics, f.selectsTopic)
	return hasClient && hasGroup && hasTopic
}

// selectsTopic reports whether the fault applies to a topic. It applies to an internal topic only if it names that topic,
// because the brokers' own clients use those.
func (f *Fault) selectsTopic(topic string) bool {
	if f.Topic == "" {
		return !strings.HasPrefix(topic, "__")
	}
	return f.Topic == topic
}

// suits reports whether the fault can apply to requests of a kind.
func (f *Fault) suits(k *kind) bool {
	switch {
	case f.Request != "" && f.Request != k.name():
		return false
	case f.Topic != "" && !k.hasTopics:
		return false
	case f.Group != "" && !k.hasGroup:
		return false
	}
	return f.Action != Refuse || len(k.errors) > 0
}

// Refusal returns the error with which the fault refuses a request that it selects.
func (f *Fault) Refusal(key protocol.APIKey) *kerr.Error {
	k := kindOf(key)
	return cmp.Or(k.findError(f.Error), k.errors[0])
}

// IsSpent reports whether the fault has had all its hits.
func (f *Fault) IsSpent() bool { return f.Count != Always && f.Hits >= f.Count }

// CheckHappened returns an error unless the fault has "happened": it is spent, or it has no count and at least one hit.
func (f *Fault) CheckHappened() error {
	if f.Hits >= max(f.Count, 1) {
		return nil
	}
	return fmt.Errorf("fault %s has not happened: %s (hits: %s)", f.ID, f.String(), f.HitsText())
}

// String says what the fault does, such as: lose the responses to Produce of topic "orders".
func (f *Fault) String() string {
	requests := cmp.Or(f.Request, "requests")
	var filters []string
	for _, filter := range f.filters() {
		if filter.value != "" {
			filters = append(filters, fmt.Sprintf("%s %q", filter.name, filter.value))
		}
	}
	if len(filters) > 0 {
		requests += " of " + strings.Join(filters, " and ")
	}
	switch {
	case f.Action == Lose:
		return "lose the responses to " + requests
	case f.Action == Delay:
		return fmt.Sprintf("delay the responses to %s by %v", requests, time.Duration(f.DelayMS)*time.Millisecond)
	case f.Error != "":
		return fmt.Sprintf("%s %s with %s", f.Action, requests, f.Error)
	}
	return fmt.Sprintf("%s %s", f.Action, requests)
}

// HitsText returns the hits and the count, such as "1 of 3".
func (f *Fault) HitsText() string {
	if f.Count == Always {
		return fmt.Sprint(f.Hits)
	}
	return fmt.Sprintf("%d of %d", f.Hits, f.Count)
}

type filter struct{ name, value string }

func (f *Fault) filters() []filter {
	return []filter{{"topic", f.Topic}, {"group", f.Group}, {"client id", f.ClientID}}
}

// Normalize returns an error if the fault is malformed, or could never have a hit. It accepts the names of the request and
// of the error in any letter case, and replaces them with Kafka's spelling.
func (f *Fault) Normalize() error {
	if err := f.checkValues(); err != nil {
		return err
	}
	if f.Request == "" {
		if f.Error != "" {
			return errors.New("an error needs the name of a request, because each request has its own errors")
		}
		return nil
	}
	k := findKind(f.Request)
	if k == nil {
		return fmt.Errorf("faults do not apply to a request %q; choose one of %s", text.Truncate(f.Request, maxNameBytes),
			strings.Join(RequestNames(), ", "))
	}
	f.Request = k.name()
	switch {
	case f.Topic != "" && !k.hasTopics:
		return fmt.Errorf("a fault cannot select %s by a topic; leave the topic out", f.Request)
	case f.Group != "" && !k.hasGroup:
		return fmt.Errorf("a fault cannot select %s by a group; select it by a client id instead", f.Request)
	case f.Action == Refuse && len(k.errors) == 0:
		return fmt.Errorf("a fault cannot refuse %s; lose or delay its responses instead", f.Request)
	case f.Error == "":
		return nil
	}
	refusal := k.findError(f.Error)
	if refusal == nil {
		return fmt.Errorf("a fault cannot refuse %s with %q; choose one of %s", f.Request, text.Truncate(f.Error, maxNameBytes),
			strings.Join(ErrorNames(f.Request), ", "))
	}
	f.Error = errorName(refusal)
	return nil
}

func (f *Fault) checkValues() error {
	switch {
	case f.Action != Lose && f.Action != Refuse && f.Action != Delay:
		return fmt.Errorf("a fault has no action %q", text.Truncate(string(f.Action), maxNameBytes))
	case f.Count < 1 && f.Count != Always:
		return fmt.Errorf("the count of a fault must be at least 1, not %d", f.Count)
	case f.Action == Delay && (f.DelayMS < 1 || f.DelayMS > maxDelay.Milliseconds()):
		return errors.New("a delay must be between 1ms and 1h")
	case f.Action != Delay && f.DelayMS != 0, f.Action != Refuse && f.Error != "":
		return fmt.Errorf("the fault has a value that its action %s does not use", f.Action)
	}
	for _, filter := range append(f.filters(), filter{"id", f.ID}) {
		if len(filter.value) > maxNameBytes {
			return fmt.Errorf("the %s of a fault may have at most %d bytes", filter.name, maxNameBytes)
		}
	}
	if f.Topic != "" {
		return protocol.ValidateTopicName(f.Topic)
	}
	return nil
}

// Index returns the index of the fault with this id, or -1.
func Index(all []Fault, id string) int {
	return slices.IndexFunc(all, func(f Fault) bool { return f.ID == id })
}
