// Package doctor examines a cluster and finds out what its users should correct. It looks from where
// it runs: as a client, which gets the brokers' addresses from the cluster, and at the settings of a
// broker on this machine, if it gets them.
//
// It collects the facts. Package diagnose decides what is wrong.
package doctor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/config"
)

// Config says what to examine.
type Config struct {
	Client *client.Config
	// Settings are those of a broker on this machine. Without them, nothing is said about its
	// key stores, the clocks, and who may change its ZooKeeper.
	Settings *config.Settings
}

// Report is what was found.
type Report struct {
	Good     []string           `json:"good"`    // what is as it should be
	Skipped  []string           `json:"skipped"` // what could not be examined, and why
	Problems []diagnose.Problem `json:"problems"`

	reported map[int32][]diagnose.Problem // what each broker has said about itself
	failover diagnose.Failover
}

func (r *Report) good(format string, args ...any) {
	r.Good = append(r.Good, fmt.Sprintf(format, args...))
}

func (r *Report) skip(what string, err error) {
	r.Skipped = append(r.Skipped, fmt.Sprintf("%s: %v", what, err))
}

// add adds problems, or a sentence if there are none.
func (r *Report) add(problems []diagnose.Problem, good string) {
	if len(problems) == 0 && good != "" {
		r.Good = append(r.Good, good)
	}
	r.Problems = append(r.Problems, problems...)
}

// limit is how long one part of the examination may take.
const limit = 20 * time.Second

// Examine examines everything. Only the end of ctx is an error: a cluster that does not respond is a
// problem in the report.
func Examine(ctx context.Context, cfg Config) (Report, error) {
	r := Report{Good: []string{}, Skipped: []string{}, Problems: []diagnose.Problem{}} // no null in JSON
	if err := r.examineCluster(ctx, cfg.Client); err != nil {
		r.Problems = append(r.Problems, diagnose.NoConnection(err))
	}
	if cfg.Settings == nil {
		r.skip("key stores, clocks and the protection of ZooKeeper", errors.New("give the broker's server.properties on its machine"))
	} else {
		r.examineMachine(ctx, cfg.Settings)
	}
	diagnose.BlameZooKeeper(r.Problems)
	r.failover.CorrectAdvice(r.Problems)
	diagnose.Sort(r.Problems)
	return r, context.Cause(ctx)
}
