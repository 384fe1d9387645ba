// Package results stores the measured values, computes their medians and ratios, and decides whether a JVM was warm.
//
// A scenario is a part of the benchmark that can run alone. It measures cells, such as one size of batches. A subject is what is
// measured: Gracchus, a peer such as Kafka, or the floor. A turn measures one subject once, and a round has a turn of each
// subject.
//
// The names of cells, subjects and values are keys in the stored JSON. So they must not change.
package results

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
)

// Missed is the verdict on an aim that a figure does not meet.
const Missed = "**missed**"

// Results has the measured values of the last run of each scenario. Medians and ratios are not
// stored. Each report computes them from these values.
type Results struct {
	Scenarios []Measured
}

// Measured is one run of a scenario.
type Measured struct {
	Scenario string
	Run      Run
	Seconds  int // duration of the run
	Cells    []Cell
}

// Run describes where and when the values were measured.
type Run struct {
	Date     string // as 2006-01-02
	Scale    string // quick or full
	CPU      string
	Cores    int
	MemoryGB int
	Kernel   string
	Go       string
	Java     string
	Kafka    string
	Gracchus string  // commit
	TCP      string  `json:",omitempty"` // what controls congestion; unknown before that mattered
	Load     float64 // load average of the minute before, or 0 if the host was idle at the start
	// Stolen is the percentage of the processors' time that the host of the virtual machine took in the
	// roughest turn, 0 if that was hardly any.
	Stolen int `json:",omitempty"`
}

// A Cell is one measurement of each subject, repeated in several rounds.
type Cell struct {
	Name    string // unique in the scenario
	Kind    Kind   `json:",omitempty"`
	Rounds  []Round
	WarmUps []WarmUp `json:",omitempty"` // of the JVMs, before the rounds
	Run     *Run     `json:",omitempty"` // nil means the Run of the scenario
	Failed  string   `json:",omitempty"` // why its only subject has no values
}

// A Round has the values of each subject, measured one after the other.
type Round map[string]Values

// Values maps the name of each measured value to the value. The name ends with the unit.
type Values map[string]float64

func Read(file string) (*Results, error) {
	content, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return &Results{}, nil
	}
	if err != nil {
		return nil, err
	}
	r := &Results{}
	if err := json.Unmarshal(content, r); err != nil {
		return nil, fmt.Errorf("%s is not what a run stored: %w", file, err)
	}
	return r, nil
}

// Write stores the results, with one line for each cell.
func (r *Results) Write(file string) error {
	content, err := json.Marshal(r)
	if err != nil {
		return err
	}
	for _, begin := range []string{`{"Scenario":`, `{"Name":`} {
		content = bytes.ReplaceAll(content, []byte(begin), []byte("\n"+begin))
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, append(content, '\n'), 0o644)
}

// MarshalJSON writes the six digits that put keeps.
func (v Values) MarshalJSON() ([]byte, error) {
	short := make(map[string]json.Number, len(v))
	for name, value := range v {
		short[name] = json.Number(sixDigits(value))
	}
	return json.Marshal(short)
}

// sixDigits rounds to six significant digits, which is more than the precision of the
// measurements.
func sixDigits(value float64) string { return strconv.FormatFloat(value, 'g', 6, 64) }

// Put replaces the last run of a scenario. It rounds the values as write stores them, so a
// report is the same before and after storing. A cell with its own Run stays until it is measured again.
func (r *Results) Put(m Measured) {
	for _, c := range m.Cells {
		for _, round := range c.Rounds {
			for _, values := range round {
				for name, value := range values {
					values[name] = Rounded(value)
				}
			}
		}
	}
	i := slices.IndexFunc(r.Scenarios, func(old Measured) bool { return old.Scenario == m.Scenario })
	if i < 0 {
		r.Scenarios = append(r.Scenarios, m)
		return
	}
	kept := slices.DeleteFunc(slices.Clone(r.Scenarios[i].Cells), func(old Cell) bool { return old.Run == nil || len(m.Cell(old.Name).Rounds) > 0 })
	m.Cells = append(kept, m.Cells...)
	r.Scenarios[i] = m
}

// KeepCells gives each stored cell of a scenario its own Run. The next put then replaces only the cells that it has.
func (r *Results) KeepCells(scenario string) {
	m := r.Of(scenario)
	for i, c := range m.Cells {
		m.Cells[i].Run = new(m.RunOf(c))
	}
}

func (m Measured) RunOf(c Cell) Run {
	if c.Run != nil {
		return *c.Run
	}
	return m.Run
}

// Of returns the last run of a scenario. The run has no cells if there was none.
func (r *Results) Of(scenario string) Measured {
	for _, m := range r.Scenarios {
		if m.Scenario == scenario {
			return m
		}
	}
	return Measured{Scenario: scenario}
}

// Cell returns a cell by its name. The cell has no rounds if it was not measured.
func (m Measured) Cell(name string) Cell {
	for _, c := range m.Cells {
		if c.Name == name {
			return c
		}
	}
	return Cell{Name: name}
}

func (m Measured) HasSubject(subject string) bool {
	return slices.ContainsFunc(m.Cells, func(c Cell) bool { return slices.Contains(c.Subjects(), subject) })
}

// Column returns one value of a subject from each round that has it.
func (c Cell) Column(subject, value string) []float64 {
	var all []float64
	for _, round := range c.Rounds {
		if v, has := round[subject][value]; has {
			all = append(all, v)
		}
	}
	return all
}

func (c Cell) Median(subject, value string) float64 { return Median(c.Column(subject, value)) }

func (c Cell) Sum(subject, value string) (total float64) {
	for _, v := range c.Column(subject, value) {
		total += v
	}
	return total
}

// Ratios returns the ratio of a value between two subjects, for each round.
func (c Cell) Ratios(subject, to, value string) []float64 {
	var all []float64
	for _, round := range c.Rounds {
		a, hasA := round[subject][value]
		b, hasB := round[to][value]
		if hasA && hasB && b > 0 {
			all = append(all, a/b)
		}
	}
	return all
}

// Subjects returns the subjects of a cell in alphabetical order.
func (c Cell) Subjects() []string {
	all := Round{}
	for _, round := range c.Rounds {
		maps.Copy(all, round)
	}
	return slices.Sorted(maps.Keys(all))
}

// ValuesOf returns the names of a subject's values in alphabetical order.
func (c Cell) ValuesOf(subject string) []string {
	all := Values{}
	for _, round := range c.Rounds {
		maps.Copy(all, round[subject])
	}
	return slices.Sorted(maps.Keys(all))
}

// Rounded rounds a value as write stores it.
func Rounded(value float64) float64 {
	value, _ = strconv.ParseFloat(sixDigits(value), 64)
	return value
}

func File(root string) string {
	return filepath.Join(root, "docs", "performance", "results.json")
}

func ReadmeFile(root string) string {
	return filepath.Join(root, "docs", "performance", "readme.json")
}
