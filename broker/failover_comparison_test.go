package broker_test

import (
	"log/slog"
	"testing"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// TestFailoverComparison runs a random plan of faults twice, with fail-over and without. With fail-over:
//
//   - no producer stands more than three seconds longer for each event, except in comparisonExceptions;
//   - no record with acks=all is lost, and all replicas are in sync after the repair;
//   - a replaced broker acknowledges nothing once it can know;
//   - acks=all goes on with three replicas if only links of one broker are broken.
//
// It uses nothing of the fail-over's own state. GRACCHUS_CLUSTER_FROM and GRACCHUS_CLUSTER_SEEDS choose the seeds. A
// single seed runs with the brokers' logs.
func TestFailoverComparison(t *testing.T) {
	uses := countExceptions(t)
	simulator.EachSeedWithoutBubble(t, 1, 12, func(t *testing.T, seed uint64, logger *slog.Logger) {
		compareFailover(t, randomPlan(seed), logger, uses)
	})
}

func compareFailover(t *testing.T, plan faultPlan, logger *slog.Logger, uses *exceptionUses) {
	t.Log(plan)
	c := comparison{t: t, plan: plan}
	c.with = plan.run(t, true, logger)
	c.without = plan.run(t, false, logger)
	c.checkNoWorse(uses.excuse)
	c.checkIntact()
	c.checkFenced()
	c.checkHealed()
}

// Two runs without fail-over must be alike, or the comparison would blame fail-over for chance.
func TestFailoverComparisonIsSteady(t *testing.T) {
	simulator.SkipLong(t)
	simulator.EachSeedWithoutBubble(t, 2, 2, func(t *testing.T, seed uint64, logger *slog.Logger) {
		plan := randomPlan(seed)
		t.Log(plan)
		first := plan.run(t, false, logger)
		second := plan.run(t, false, logger)
		never := func(faultPlan, planPartition, int16) bool { return false }
		comparison{t, plan, first, second}.checkNoWorse(never)
		comparison{t, plan, second, first}.checkNoWorse(never)
		comparison{t, plan, first, second}.checkIntact()
	})
}
