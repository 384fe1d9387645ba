// Package diagnose finds what is wrong with a cluster, why, and what to do about it.
//
// Its functions take facts and return problems. They read and ask nothing themselves: package checkup collects the facts for
// `gracchus doctor` and the console. The catalog lists all kinds of problems.
//
// A [Problem] has two sentences: What is wrong, and what to Do. Its [Check] is its kind.
//
// Packages relay, mirror and failover define the words of their subjects.
package diagnose

import (
	"cmp"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// Level says how bad a problem is.
type Level string

// The levels. A failure keeps somebody from producing or consuming now. A warning can become one.
const (
	Failure Level = "failure"
	Warning Level = "warning"
)

// Problem is something that is wrong.
type Problem struct {
	Level Level `json:"level"`
	Check Check `json:"check"` // the kind of problem, from the catalog
	// These are one sentence each: what is wrong and why, and what to do about it.
	What string `json:"what"`
	Do   string `json:"do"`
	// Affected has the names of the first partitions or groups that the problem concerns. Total is
	// the number of all of them. Both are empty if the sentence in What names all of them itself.
	Affected []string `json:"affected,omitempty"`
	Total    int      `json:"total,omitempty"`

	advice advice // the step that Do advises, in a form for code; lets another check find wrong advice and rewrite Do
}

const maxAffected = 20

// affecting returns the problem with Affected and Total set from the names of all that it concerns.
func (p Problem) affecting(names []string) Problem {
	p.Affected = names[:min(len(names), maxAffected)]
	p.Total = len(names)
	return p
}

// Sort puts failures before warnings. Within a level, the problems with the higher Total come first.
func Sort(problems []Problem) {
	slices.SortStableFunc(problems, func(a, b Problem) int {
		// Comparing the levels as strings works, because "failure" comes before "warning" in the alphabet.
		return cmp.Or(cmp.Compare(a.Level, b.Level), cmp.Compare(b.Total, a.Total))
	})
}

// causes groups things, such as partitions, by their cause C. Thus a broker that is down is one problem, instead of one for each of its
// partitions.
type causes[C comparable] struct {
	found map[C]*affected
	order []C // the keys of found, in the order in which they were added
}

type affected struct {
	names []string
	total int
}

// add counts one more thing with a cause. It calls name only for the first maxAffected things.
func (c *causes[C]) add(cause C, name func() string) {
	a := c.found[cause]
	if a == nil {
		if c.found == nil {
			c.found = map[C]*affected{}
		}
		a = &affected{}
		c.found[cause] = a
		c.order = append(c.order, cause)
	}
	a.total++
	if len(a.names) < maxAffected {
		a.names = append(a.names, name())
	}
}

// problems returns one problem for each cause. describe builds it from the cause and the number of things that the cause concerns.
func (c *causes[C]) problems(describe func(cause C, total int) Problem) []Problem {
	var all []Problem
	for _, cause := range c.order {
		a := c.found[cause]
		p := describe(cause, a.total)
		p.Affected = a.names
		p.Total = a.total
		all = append(all, p)
	}
	return all
}

// number returns "1 partition has" or "1,234 partitions have", for example.
func number(n int, one, many string) string {
	return text.Thousands(n) + " " + text.Plural(n, one, many)
}

// brokerList is a set of broker ids as a sorted text, such as "2, 3". Unlike a slice, it can be compared and used as a map
// key.
type brokerList string

func listOf(ids []int32) brokerList {
	return brokerList(text.Join(slices.Sorted(slices.Values(ids)), ", "))
}

// String returns "broker 3" or "brokers 2, 3".
func (b brokerList) String() string { return b.either("broker ", "brokers ") + string(b) }

// subject returns "Broker 3" or "Brokers 2, 3".
func (b brokerList) subject() string { return b.either("Broker ", "Brokers ") + string(b) }

// either returns its first argument if the list has a single broker, and otherwise its second.
func (b brokerList) either(one, many string) string {
	if strings.Contains(string(b), ",") {
		return many
	}
	return one
}

// AffectedText lists the first names that the problem affects, and counts the others.
func (p Problem) AffectedText() string {
	const most = 5
	return text.ListFirst(p.Affected, p.Total, most)
}

// Line describes a problem that affects some names: which ones, what is wrong, and what to do.
func (p Problem) Line() string { return p.AffectedText() + ": " + p.What + " " + p.Do }
