package results

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
)

// A JVM is warm when its compilers take less than WarmCompilers of a whole round, and its last AgreeingRounds rounds agree
// within warmSpread.
const (
	WarmCompilers  = 3 // percent of its processor time
	AgreeingRounds = 3
	warmSpread     = 0.15
)

// Compilers is the highest share among the JVMs of a subject in a measured turn.
const Compilers = "compilers %"

// Kind says what a cell measures, and so which evidence the figures of a JVM need.
type Kind string

const (
	// SteadyLoad can be repeated. The JVM warms up with the load itself, and must stay warm in each round that counts.
	SteadyLoad Kind = ""
	// RareEvent happens too seldom to be compiled, such as a fail-over. The JVM warms up with other traffic before.
	RareEvent Kind = "event"
	// NewProcess is a start or the size of a process. It needs no warm-up.
	NewProcess Kind = "process"
	// ClientWaits are the waits in an outage. The JVM does not meet the rule, so they have their own table and no ratios.
	ClientWaits Kind = "waits"
)

// WarmUp is the evidence of how the JVMs of a subject warmed up.
type WarmUp struct {
	Subject   string
	Value     string      // the name of the costs
	Costs     []float64   // of each round
	Compilers [][]float64 // percent, for each round and each JVM
}

// Warm reports whether all JVMs were warm at the end.
func (w WarmUp) Warm() bool {
	n := len(w.Costs)
	if n < AgreeingRounds || len(w.Compilers) != n || len(w.Compilers[n-1]) == 0 {
		return false
	}
	least, most := slices.Min(w.Costs[n-AgreeingRounds:]), slices.Max(w.Costs[n-AgreeingRounds:])
	return least > 0 && most <= (1+warmSpread)*least && slices.Max(w.Compilers[n-1]) < WarmCompilers
}

// String shows each round with the highest share of the compilers.
func (w WarmUp) String() string {
	rounds := make([]string, len(w.Costs))
	for i, cost := range w.Costs {
		rounds[i] = fmt.Sprintf("%s (%.1f %%)", format.Number(cost), slices.Max(w.Compilers[i]))
	}
	verdict := "not warm"
	if w.Warm() {
		verdict = "warm"
	}
	return fmt.Sprintf("%s is %s after %d rounds; %s (compilers): %s", w.Subject, verdict, len(rounds), w.Value, strings.Join(rounds, ", "))
}

// WarmedUp reports whether a subject had a warm-up, and was warm after each one.
func WarmedUp(all []WarmUp, subject string) bool {
	its := slices.DeleteFunc(slices.Clone(all), func(w WarmUp) bool { return w.Subject != subject })
	return len(its) > 0 && !slices.ContainsFunc(its, func(w WarmUp) bool { return !w.Warm() })
}

// Counts reports whether the cell has the evidence that a subject's turn needs.
func (c Cell) Counts(subject string, turn Values) bool {
	if !IsJVM(subject) || c.Kind == NewProcess {
		return true
	}
	share, known := turn[Compilers]
	return WarmedUp(c.WarmUps, subject) && (c.Kind != SteadyLoad || known && share < WarmCompilers)
}

// Proven returns a copy of the cell without the turns that do not count.
func (c Cell) Proven() Cell {
	c.Rounds = slices.Clone(c.Rounds)
	for i, round := range c.Rounds {
		c.Rounds[i] = maps.Clone(round)
		maps.DeleteFunc(c.Rounds[i], func(subject string, turn Values) bool { return !c.Counts(subject, turn) })
	}
	return c
}

// NotWarm stands in place of a JVM's figure that lacks the evidence.
const NotWarm = "not warm"
