package copier

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/mirror/internal/verify"
)

// Once a partition with a doubt (doubt.go) has caught up, this file compares it with the source. That either ends the doubt, or
// shows that the copy is stale.

// verifyPause is the time between two checks of whether a partition has caught up.
const verifyPause = 100 * time.Millisecond

// verifier compares the partitions that have a doubt with the source, one at a time. Their fetchers go on meanwhile.
type verifier struct {
	copier  *Copier
	client  *source.Client
	pacer   pacing.Pacer
	retryAt map[*Partition]time.Time // the earliest time of the next attempt, after an error
}

// verifyAll runs the verifier until ctx ends. It sleeps until a partition gets a doubt, and then makes rounds until none is left.
func (c *Copier) verifyAll(ctx context.Context) {
	v := verifier{copier: c, client: &source.Client{Config: c.source}}
	defer v.client.Close()
	for async.Wait(ctx, c.wakeVerifier) == nil {
		v.retryAt = map[*Partition]time.Time{}
		for v.round(ctx) {
			if async.Sleep(ctx, verifyPause) != nil {
				return
			}
		}
	}
}

// round verifies the partitions that have a doubt and have caught up. It reports whether any partition had a doubt.
func (v *verifier) round(ctx context.Context) (found bool) {
	v.copier.mu.Lock()
	all := slices.Clone(v.copier.all)
	v.copier.mu.Unlock()
	for _, p := range all {
		gaps, hasGaps := p.doubt.unverifiedGaps()
		if !hasGaps || p.closed.Load() {
			continue
		}
		found = true
		caughtUpSinceLastGap := p.progress.lastCaughtUpAt().After(gaps.lastReceivedAt)
		if caughtUpSinceLastGap && time.Now().After(v.retryAt[p]) {
			err := v.verify(ctx, p, gaps)
			v.conclude(p, gaps, err)
		}
	}
	return found
}

// conclude records the result of a verification: the copy is stale, the doubt has ended, or it must be verified again.
func (v *verifier) conclude(p *Partition, gaps doubtfulGaps, err error) {
	if errors.Is(err, verify.ErrStale) {
		p.doubt.provenStale.Store(true)
		if v.copier.logLimit.Allow() {
			v.copier.logger.Error("a compacted partition differs from its source", "partition", p.name.String(), "err", err)
		}
		return
	}
	ended := p.doubt.conclude(gaps, err) // false after an error, or if a new gap has come meanwhile
	if ended {
		// During a doubt, a topic setting marks the partition as unverified, for later leaders. Ask for that mark to be removed.
		v.copier.signalUrgent()
	} else if err != nil {
		v.retryAt[p] = time.Now().Add(longRetryWait)
	}
}

// verify compares a partition with its leader at the source.
func (v *verifier) verify(ctx context.Context, p *Partition, gaps doubtfulGaps) error {
	log, err := p.leadership.Log()
	if err != nil {
		return err
	}
	leader, err := p.leaderOfOriginal(ctx, v.client.Metadata)
	if err != nil {
		return err
	}
	conn, err := v.copier.source.Connect(ctx, leader.Address, func(bytes int) { v.giveWay(ctx, bytes) })
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SwitchToTopicNames() // the requests below have the topic's name, not its id
	c := verification{verifier: v, ctx: ctx, p: p, log: log, conn: conn, sourceEpoch: leader.Epoch}
	if err := c.run(gaps); err != nil {
		return err
	}
	if gaps.sourceEpoch == leader.Epoch {
		return nil
	}
	// The source has a new leader since the gaps, and each replica compacts at its own time. A run reads both logs in the order of
	// their offsets, so the first run can miss a difference:
	//  1. The old leader had removed a record and its tombstone. The copy has only the record. The new leader still has both.
	//  2. The run finds the record in both logs, and goes on.
	//  3. The new leader removes the record and the tombstone. The run therefore never sees the tombstone that the copy lacks.
	// A second run finds that only the copy has the record.
	return c.run(gaps)
}

// leaderOfOriginal returns the partition's leader at the source. It fails if the source has replaced the topic. ask fetches the metadata.
func (p *Partition) leaderOfOriginal(
	ctx context.Context, ask func(context.Context, []string) (*source.Metadata, error),
) (source.Leader, error) {
	metadata, err := ask(ctx, []string{p.name.Topic})
	if err != nil {
		return source.Leader{}, err
	}
	return metadata.Leader(p.name, p.id)
}

func (v *verifier) giveWay(ctx context.Context, bytes int) {
	v.pacer.GiveWay(ctx, v.copier.Producers, &pacing.Transfer, pacing.Work{Bytes: bytes})
}
