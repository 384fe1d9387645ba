package runner

import (
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
)

// Turn is a single measurement of one subject.
type Turn struct {
	Subject string
	Measure func() (results.Values, error)
}

// Rounds measures each subject once in each round. Every second round has the reverse order, so
// no subject is always measured after the same other one.
func (b *Bench) Rounds(what string, n int, turns []Turn) ([]results.Round, error) {
	all := make([]results.Round, 0, n)
	for i := range n {
		round := results.Round{}
		order := slices.Clone(turns)
		if i%2 == 1 {
			slices.Reverse(order)
		}
		for _, t := range order {
			b.Progress.Say(fmt.Sprintf("%s, round %d of %d: %s", what, i+1, n, t.Subject))
			values, share, err := calmly(t.Measure, b.stolen, min(n, attempts)) // a turn of one round only may not be repeatable
			if err != nil {
				return nil, fmt.Errorf("%s, %s: %w", what, t.Subject, err)
			}
			b.rough = max(b.rough, share)
			round[t.Subject] = values
		}
		all = append(all, round)
	}
	return all, nil
}

// Measure adds a cell without a warm-up of its own.
func (b *Bench) Measure(name string, kind results.Kind, n int, turns []Turn) error {
	rounds, err := b.Rounds(name, n, turns)
	b.Add(results.Cell{Name: name, Kind: kind, Rounds: rounds})
	return err
}

// MeasureLoad adds a cell of a steady load. cost is the value by which the rounds of a warm-up must agree.
func (b *Bench) MeasureLoad(name, cost string, n int, turns []Turn) error {
	rounds, err := b.WarmRounds(name, cost, n, turns)
	b.Add(results.Cell{Name: name, Rounds: rounds})
	return err
}

// Turns returns a turn for each broker that is compared.
func (b *Bench) Turns(measure func(c Cluster) (results.Values, error)) []Turn {
	var all []Turn
	for _, subject := range b.Brokers {
		all = append(all, Turn{subject, func() (results.Values, error) { return measure(b.Running[subject]) }})
	}
	return all
}
