package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A JVM is warm when its compilers take less than warmCompilers of a whole round, and its last agreeingRounds rounds agree
// within warmSpread.
const (
	warmCompilers  = 3 // percent of its processor time
	agreeingRounds = 3
	warmSpread     = 0.15
)

// compilers is the highest share among the JVMs of a subject in a measured turn.
const compilers = "compilers %"

// Kind says what a cell measures, and so which evidence the figures of a JVM need.
type Kind string

const (
	// steadyLoad can be repeated. The JVM warms up with the load itself, and must stay warm in each round that counts.
	steadyLoad Kind = ""
	// rareEvent happens too seldom to be compiled, such as a fail-over. The JVM warms up with other traffic before.
	rareEvent Kind = "event"
	// newProcess is a start or the size of a process. It needs no warm-up.
	newProcess Kind = "process"
	// clientWaits are the waits in an outage. The JVM does not meet the rule, so they have their own table and no ratios.
	clientWaits Kind = "waits"
)

// WarmUp is the evidence of how the JVMs of a subject warmed up.
type WarmUp struct {
	Subject   string
	Value     string      // the name of the costs
	Costs     []float64   // of each round
	Compilers [][]float64 // percent, for each round and each JVM
}

// warm reports whether all JVMs were warm at the end.
func (w WarmUp) warm() bool {
	n := len(w.Costs)
	if n < agreeingRounds || len(w.Compilers) != n || len(w.Compilers[n-1]) == 0 {
		return false
	}
	least, most := slices.Min(w.Costs[n-agreeingRounds:]), slices.Max(w.Costs[n-agreeingRounds:])
	return least > 0 && most <= (1+warmSpread)*least && slices.Max(w.Compilers[n-1]) < warmCompilers
}

// String shows each round with the highest share of the compilers.
func (w WarmUp) String() string {
	rounds := make([]string, len(w.Costs))
	for i, cost := range w.Costs {
		rounds[i] = fmt.Sprintf("%s (%.1f %%)", number(cost), slices.Max(w.Compilers[i]))
	}
	verdict := "not warm"
	if w.warm() {
		verdict = "warm"
	}
	return fmt.Sprintf("%s is %s after %d rounds; %s (compilers): %s", w.Subject, verdict, len(rounds), w.Value, strings.Join(rounds, ", "))
}

// warmedUp reports whether a subject had a warm-up, and was warm after each one.
func warmedUp(all []WarmUp, subject string) bool {
	its := slices.DeleteFunc(slices.Clone(all), func(w WarmUp) bool { return w.Subject != subject })
	return len(its) > 0 && !slices.ContainsFunc(its, func(w WarmUp) bool { return !w.warm() })
}

// counts reports whether the cell has the evidence that a subject's turn needs.
func (c Cell) counts(subject string, turn Values) bool {
	if !isJVM(subject) || c.Kind == newProcess {
		return true
	}
	share, known := turn[compilers]
	return warmedUp(c.WarmUps, subject) && (c.Kind != steadyLoad || known && share < warmCompilers)
}

// proven returns a copy of the cell without the turns that do not count.
func (c Cell) proven() Cell {
	c.Rounds = slices.Clone(c.Rounds)
	for i, round := range c.Rounds {
		c.Rounds[i] = maps.Clone(round)
		maps.DeleteFunc(c.Rounds[i], func(subject string, turn Values) bool { return !c.counts(subject, turn) })
	}
	return c
}
