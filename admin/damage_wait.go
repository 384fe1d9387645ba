package admin

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

const (
	// scrubSilence is how long a wait goes on without a response of a broker that has responded before. That covers a restart.
	scrubSilence = time.Minute
	// repairPatience is how long Wait goes on after the checks while no repair ends. A repair may need a broker that is down.
	repairPatience = time.Minute

	firstScrubPoll, slowestScrubPoll = 20 * time.Millisecond, time.Second
)

// Wait follows the checks (scrubs) that look for damage in logs until they have ended, and then the repairs. It reports its progress
// through ctx. Call Read or StartScrub first.
func (s *DamageSurvey) Wait(ctx context.Context) error {
	pause := firstScrubPoll
	fewestOpen, lastAdvance := math.MaxInt, time.Now()
	for {
		followed := slices.DeleteFunc(slices.Clone(s.Brokers), func(b *BrokerDamage) bool { return !b.isFollowed() })
		switch {
		case slices.ContainsFunc(followed, (*BrokerDamage).isChecking):
			fewestOpen, lastAdvance = math.MaxInt, time.Now()
			progress.Report(ctx, progress.Step{What: fmt.Sprintf("checking logs: %d %%", checkedPercent(followed))})
		case slices.ContainsFunc(followed, (*BrokerDamage).isRepairing):
			if s.Open() < fewestOpen {
				fewestOpen, lastAdvance = s.Open(), time.Now()
			}
			if time.Since(lastAdvance) >= repairPatience {
				return nil
			}
			progress.Report(ctx, progress.Step{What: "waiting for repairs", Done: s.Open()})
		default:
			return nil
		}
		if err := async.Sleep(ctx, pause); err != nil {
			return err
		}
		pause = min(2*pause, slowestScrubPoll, s.patience/2)
		s.ask(ctx, followed, false)
	}
}

// isFollowed reports whether the broker responds, or did so lately.
func (b *BrokerDamage) isFollowed() bool {
	return !b.responded.IsZero() && (b.Err == nil || time.Since(b.responded) < scrubSilence)
}

// isChecking also counts a broker that has just failed to respond, because its check may still run.
func (b *BrokerDamage) isChecking() bool {
	advances := func(s replicastatus.Scrub) bool { return s.Runs() && !s.Blocked }
	return b.Err != nil || slices.ContainsFunc(b.Report.Scrubs, advances)
}

func (b *BrokerDamage) isRepairing() bool {
	return slices.ContainsFunc(b.Report.Damage, func(d replicastatus.Damage) bool { return d.State == replicastatus.DamageFound })
}

// checkedPercent returns the progress of the slowest check.
func checkedPercent(brokers []*BrokerDamage) int {
	slowest := 100
	for _, b := range brokers {
		for _, s := range b.Report.Scrubs {
			slowest = min(slowest, s.Percent())
		}
	}
	return slowest
}
