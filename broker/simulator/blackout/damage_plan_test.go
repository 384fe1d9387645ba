package blackout

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

// moment says when a disk is damaged.
type moment string

const (
	whileRunning     moment = "while it runs"
	beforeKill       moment = "while it runs, just before kill -9"
	afterStop        moment = "after a clean stop"
	afterKill        moment = "after kill -9"
	afterPowerLoss   moment = "after its power has failed"
	afterAllStopped  moment = "after all have stopped, one after the other"
	afterAllRebooted moment = "after all have synced and lost their power"
)

// damagePlan has the choices that shape a run with a damaged disk.
type damagePlan struct {
	victim  int32 // the broker whose disk is damaged
	moments []moment
	// hitsAll damages one partition on all brokers instead, at offsets that do not overlap.
	hitsAll bool
	// harmless leaves out the damage itself.
	harmless bool
	// stoppedCopy says that one of the victim's older versions is from a clean stop.
	stoppedCopy bool
	// dropsTombstones lets compaction remove tombstones after a few seconds. No broker stops then, because any replica that is away
	// for longer than delete.retention.ms can keep a deleted key.
	dropsTombstones bool
	// rereads adds a consumer of old records. Without it, compaction, uploads or the scrubber are the first to meet most damage.
	rereads      bool
	scrubPeriod  time.Duration
	segmentBytes int
}

func newDamagePlan(rnd *rand.Rand) plan {
	d := damagePlan{
		victim:          1 + rnd.Int32N(3),
		hitsAll:         rnd.IntN(8) == 0,
		dropsTombstones: rnd.IntN(8) == 0,
		rereads:         rnd.IntN(2) == 0,
		scrubPeriod:     pick(rnd, 5*time.Second, time.Hour, time.Hour),
		segmentBytes:    pick(rnd, 1000, 2000, 8000),
	}
	d.stoppedCopy = !d.hitsAll && !d.dropsTombstones && rnd.IntN(3) == 0
	count := pick(rnd, 1, 1, 2, 3)
	moments := []moment{
		whileRunning, whileRunning, whileRunning, beforeKill, afterStop, afterKill, afterPowerLoss,
		afterAllStopped, afterAllStopped, afterAllRebooted,
	}
	if d.hitsAll { // a further damage could hit the last intact replica
		count = 1
		// Not afterAllRebooted: each replica would take its damage for the torn end that a power failure leaves.
		moments = []moment{whileRunning, whileRunning, afterAllStopped}
	}
	if d.dropsTombstones {
		moments = []moment{whileRunning}
	}
	for range count {
		d.moments = append(d.moments, pick(rnd, moments...))
	}
	return plan{
		brokers: 3, fault: damagedDisk, load: between(rnd, 2*time.Second, 8*time.Second), queueStart: "earliest", damage: d,
		hasDurableCoordinators: true,
	}
}

const (
	scrubPeriodProperty = "gracchus.log.scrub.period.ms"
	// finalScrubPeriod replaces the period of the plan when the writers have stopped.
	finalScrubPeriod = 2 * time.Second
)

const (
	bucketHost    = "store"
	bucketAddress = "127.0.0.1:9000" // in the simulated network
)

// properties returns the brokers' properties. Small segments and short intervals fill all kinds of files within seconds.
func (d damagePlan) properties() map[string]string {
	all := properties(3)
	delete(all, "gracchus.leader.election.wait.ms") // all brokers return, so no election may give up on one
	maps.Copy(all, map[string]string{
		scrubPeriodProperty: fmt.Sprint(d.scrubPeriod.Milliseconds()),
		// Fewer probes and empty fetches save processor time.
		"gracchus.failover.timeout.ms": "3000",
		"replica.fetch.wait.max.ms":    "2000",

		"log.segment.bytes":                             fmt.Sprint(d.segmentBytes),
		"offsets.topic.segment.bytes":                   fmt.Sprint(4 * d.segmentBytes),
		"transaction.state.log.segment.bytes":           fmt.Sprint(2 * d.segmentBytes),
		"share.coordinator.state.topic.segment.bytes":   fmt.Sprint(d.segmentBytes),
		"log.index.interval.bytes":                      "150",
		"log.index.size.max.bytes":                      "4096",
		"log.initial.task.delay.ms":                     "1000",
		"log.retention.check.interval.ms":               "4000",
		"log.flush.offset.checkpoint.interval.ms":       "7000",
		"log.flush.start.offset.checkpoint.interval.ms": "7000",
		"log.segment.delete.delay.ms":                   "1000",

		"remote.log.manager.task.interval.ms":                  "3000",
		"gracchus.remote.url":                                  "s3://" + buckettest.Bucket,
		"rsm.config.storage.s3.endpoint.url":                   "http://" + bucketAddress,
		"rsm.config.storage.s3.region":                         buckettest.Region,
		"rsm.config.storage.s3.path.style.access.enabled":      "true",
		"rsm.config.storage.aws.access.key.id":                 buckettest.AccessKeyID,
		"rsm.config.storage.aws.secret.access.key":             buckettest.SecretAccessKey,
		"rlmm.config.remote.log.metadata.topic.num.partitions": "1",
	})
	return all
}
