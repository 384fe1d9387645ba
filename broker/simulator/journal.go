package simulator

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
)

// maxViolations limits the violations in a journal. Later ones mostly follow from the first.
const maxViolations = 10

// journal has the history and the violations of a cluster. Any goroutine may use it.
type journal struct {
	began  time.Time
	logger *slog.Logger

	mu         sync.Mutex
	history    []string
	violations []string
}

// Elapsed returns the simulated time since the cluster was made.
func (j *journal) Elapsed() time.Duration { return time.Since(j.began) }

// Note adds a line to the history.
func (j *journal) Note(format string, args ...any) {
	line := fmt.Sprintf("%9.3fs  %s", j.Elapsed().Seconds(), fmt.Sprintf(format, args...))
	j.logger.Info("=== " + line)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.history = append(j.history, line)
}

// History returns all notes, one in a line.
func (j *journal) History() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Join(j.history, "\n  ")
}

// Violation records that the cluster has broken a promise. The test goes on, and fails in [Cluster.Report].
func (j *journal) Violation(format string, args ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.violations) < maxViolations {
		j.violations = append(j.violations, fmt.Sprintf(format, args...))
	}
}

// Violations returns the first violations.
func (j *journal) Violations() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.violations)
}

// Succeeded reports whether err is nil. It records an error as a violation.
func (j *journal) Succeeded(what string, err error) bool {
	if err != nil {
		j.Violation("%s: %v", what, err)
	}
	return err == nil
}
