package diagnose

// Check identifies a kind of problem that "gracchus doctor" can find. Its field is unexported, so that other packages cannot invent
// checks: a value comes from the catalog below, or from JSON. The ids never change, so scripts can use them.
type Check struct{ id string }

// String returns the id, such as "offline-partitions".
func (c Check) String() string { return c.id }

// MarshalText returns the id.
func (c Check) MarshalText() ([]byte, error) { return []byte(c.id), nil }

// UnmarshalText takes any id, because a broker of a later release may report a check that this catalog lacks.
func (c *Check) UnmarshalText(id []byte) error {
	c.id = string(id)
	return nil
}

// catalog has all checks. scripts/reference generates docs/reference/doctor.md from it, so its texts are Markdown.
// To add a check, add it to a section in one of the files catalog_*.go, and report it from this package.
var catalog = []*section{
	connectionChecks, partitionChecks, brokerChecks, ruleChecks, groupChecks, queueChecks, relayChecks, tieredChecks,
	mirrorChecks, restoreChecks, migrationChecks, returnChecks,
}

type section struct {
	title, intro string
	entries      []entry
}

// entry describes a check in general. A Problem describes one case of it.
type entry struct {
	check     Check
	levels    []Level
	finds, do string
}

// The levels that the problems of a check can have.
var (
	onlyFailure = []Level{Failure}
	onlyWarning = []Level{Warning}
	eitherLevel = []Level{Warning, Failure}
)

// add adds a check to the section, and returns it. finds says what the check finds, and do says what the operator should do.
func (s *section) add(id string, levels []Level, finds, do string) Check {
	s.entries = append(s.entries, entry{check: Check{id}, levels: levels, finds: finds, do: do})
	return Check{id}
}
