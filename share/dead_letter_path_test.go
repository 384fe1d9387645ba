package share

import (
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

func TestNoLetterGoesToItsOwnTopic(t *testing.T) {
	withLetters(t, func(f *fixture, w *worker) {
		f.set(func(r *queue.Rules) { r.DeadLetterTopic = "jobs" })
		f.produce(1)
		w.fetch("0-0×1")
		w.ack("", ack(0, 0, queue.Reject))
		f.wantLetters()
		f.wantLog("check the groups for a loop", 1)
		f.wantStoredStart(1)
	})
}

func TestNoLetterGoesBackToAnEarlierTopic(t *testing.T) {
	withLetters(t, func(f *fixture, w *worker) {
		for _, path := range []string{"dlq.jobs,jobs", "a,dlq.jobs,b,jobs", "dlq.jobs2,jobs", "dlq.jobs,copied", strings.Repeat("a", maxPathBytes) + ",jobs"} {
			f.appendTo(jobs0, f.build(record.NewBuilder(), 1, 0, header(sharestatus.HeaderTopic, "earlier"), header(sharestatus.HeaderPath, path)))
		}
		w.fetch("0-4×1")
		w.ack("", ack(0, 4, queue.Reject))
		const rest = " group=g delivery.count=1 message=A consumer has rejected the record. hops=1 path="
		f.wantLetters("v0 topic=jobs partition=0 offset=2"+rest+"dlq.jobs2,jobs,dlq.jobs", "offset=3"+rest+"jobs,dlq.jobs", "offset=4"+rest+"jobs,dlq.jobs")
		f.wantStoredStart(5)
	})
}
