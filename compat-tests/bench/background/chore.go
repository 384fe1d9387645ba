package background

import (
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
)

// Chore is background work of a broker.
type Chore struct {
	Name     string
	Kind     results.Kind
	InMemory bool // for the reason at clusters.MoveLatencyScenario
	Rounds   int  // at least
	OnlyOurs bool // the other brokers have no such work
	// Start starts the brokers of a subject. It creates the topic of the foreground, which the first broker leads.
	Start func(b *runner.Bench, subject, topic string) (NextEpisode, error)
}

func (c Chore) String() string { return c.Name }

// Episode is a chore that is ready to be done once. Only work is measured.
type Episode struct {
	Begin         func() // runs before work, while the producers send already; may be nil
	Work, CleanUp func() error
}

type NextEpisode func() (Episode, error)
