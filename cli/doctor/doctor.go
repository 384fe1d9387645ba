// Package doctor examines a cluster and finds out what its users should correct. It connects as a client does, at the
// addresses that the cluster advertises. If it gets the settings of a broker on this host, it also examines that broker.
//
// Package checkup has the checks of the cluster, which the web console runs too. This package adds the checks of the host. The files
// migration*.go have the command "check-migration", which examines a cluster before Gracchus replaces its Kafka brokers, or before
// the way back to Kafka (ToKafka). Its checks write to a [Report], or collect facts from which package diagnose derives problems.
// Package relay defines the words of relay topics.
package doctor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/config"
)

// Config says what to examine.
type Config struct {
	Client *client.Config
	// Settings are those of a broker on this host. Without them, the checks of its key stores, of the clocks
	// and of ZooKeeper's protection are skipped.
	Settings *config.Settings
}

// Report is what was found.
type Report struct {
	Good     []string           `json:"good"`    // what is as it should be
	Skipped  []string           `json:"skipped"` // what could not be examined, and why
	Problems []diagnose.Problem `json:"problems"`
}

func (r *Report) good(format string, args ...any) {
	r.Good = append(r.Good, fmt.Sprintf(format, args...))
}

func (r *Report) skip(what string, err error) {
	r.Skipped = append(r.Skipped, fmt.Sprintf("%s: %v", what, err))
}

// add adds problems to the report. If there are none, it adds the sentence good, unless that is empty.
func (r *Report) add(problems []diagnose.Problem, good string) {
	if len(problems) == 0 && good != "" {
		r.Good = append(r.Good, good)
	}
	r.Problems = append(r.Problems, problems...)
}

func (r *Report) join(other Report) {
	r.Good = append(r.Good, other.Good...)
	r.Skipped = append(r.Skipped, other.Skipped...)
	r.Problems = append(r.Problems, other.Problems...)
}

// checkTimeout is the timeout for the checks of the host. The checks before a migration use it too, for each of their parts.
const checkTimeout = 20 * time.Second

// Examine examines the cluster, and at the same time this host. It returns an error only if ctx has ended.
// A cluster that does not respond is a problem in the report.
func Examine(ctx context.Context, cfg Config) (Report, error) {
	r := Report{Good: []string{}, Skipped: []string{}, Problems: []diagnose.Problem{}} // no null in JSON
	var local hostReport
	var examining sync.WaitGroup
	if cfg.Settings == nil {
		local.skip("key stores, clocks and the protection of ZooKeeper", errors.New("give the broker's server.properties on its machine"))
	} else {
		examining.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, min(checkTimeout, cfg.Client.Timeout))
			defer cancel()
			local = examineHost(ctx, cfg.Settings)
		})
	}
	// examineCluster adds its own findings to r. Those of package checkup stay in clusterResult, until all are merged at the end.
	clusterResult := r.examineCluster(ctx, cfg.Client)
	examining.Wait()
	r.join(local.Report)
	if cfg.Settings != nil {
		// A running broker finds some problems of its host itself. Such problems are not in local.Report, but in
		// local.possibleDuplicates. Add only those that the broker has not reported to the checkup.
		notYetReported := clusterResult.Unreported(cfg.Settings.Broker().ID, local.possibleDuplicates)
		r.Problems = append(r.Problems, notYetReported...)
	}
	merged := clusterResult.Problems(r.Problems...)      // the cluster's problems and those of r, the worst first
	r.Problems = append([]diagnose.Problem{}, merged...) // no null in JSON
	return r, context.Cause(ctx)
}
