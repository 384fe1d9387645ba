package main

import (
	"errors"
	"fmt"
	"slices"
)

// turn is a single measurement of one subject.
type turn struct {
	subject string
	measure func() (Values, error)
}

// rounds measures each subject once in each round. Every second round has the reverse order, so
// no subject is always measured after the same other one.
func (b *bench) rounds(what string, n int, turns []turn) ([]Round, error) {
	all := make([]Round, 0, n)
	for i := range n {
		round := Round{}
		order := slices.Clone(turns)
		if i%2 == 1 {
			slices.Reverse(order)
		}
		for _, t := range order {
			b.progress.say(fmt.Sprintf("%s, round %d of %d: %s", what, i+1, n, t.subject))
			values, share, err := calmly(t.measure, b.stolen, min(n, attempts)) // a turn of one round only may not be repeatable
			if err != nil {
				return nil, fmt.Errorf("%s, %s: %w", what, t.subject, err)
			}
			b.rough = max(b.rough, share)
			round[t.subject] = values
		}
		all = append(all, round)
	}
	return all, nil
}

// measure adds a cell without a warm-up of its own.
func (b *bench) measure(name string, kind Kind, n int, turns []turn) error {
	rounds, err := b.rounds(name, n, turns)
	b.add(Cell{Name: name, Kind: kind, Rounds: rounds})
	return err
}

// measureLoad adds a cell of a steady load. cost is the value by which the rounds of a warm-up must agree.
func (b *bench) measureLoad(name, cost string, n int, turns []turn) error {
	rounds, err := b.warmRounds(name, cost, n, turns)
	b.add(Cell{Name: name, Rounds: rounds})
	return err
}

// turns returns a turn for each broker that is compared.
func (b *bench) turns(measure func(c cluster) (Values, error)) []turn {
	var all []turn
	for _, subject := range b.brokers {
		all = append(all, turn{subject, func() (Values, error) { return measure(b.running[subject]) }})
	}
	return all
}

// together runs a function n times in parallel and waits for all calls.
func together(n int, do func(i int) error) error {
	failed := make(chan error, n)
	for i := range n {
		go func() { failed <- do(i) }()
	}
	var err error
	for range n {
		err = errors.Join(err, <-failed)
	}
	return err
}
