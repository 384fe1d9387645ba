package compat

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// This file has what data format 5 adds to the states of queues: due times, causes of dead letters, and snapshots in parts.

// storedJobs is the number of jobs in the queue "retriers". Every second one has failed three times. So the state has enough
// updates for a snapshot, and so many ranges that it needs parts.
const storedJobs = 40_000

func recordJobData(t *testing.T, b *harness.Broker) {
	t.Helper()
	runCommands(t, b, `
gracchus group create-queue retriers --topic flaky --retry 1ms,1ms,1m --prefetch none
gracchus group create-queue rejecters --topic broken --dead-letters
gracchus config alter topic dlq.rejecters --add-config errors.deadletterqueue.group.enable=false
echo job | gracchus produce broken`)
	jobs := make([]*kgo.Record, storedJobs)
	for i := range jobs {
		jobs[i] = &kgo.Record{Topic: "flaky", Timestamp: time.Now().Truncate(time.Hour)}
	}
	ctx := within(t, 5*time.Minute)
	if err := franz(t, b).ProduceSync(ctx, jobs...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	work := func(group, topic string, n int, result func(*kgo.Record) kgo.AckStatus) {
		worker := franz(t, b, kgo.ShareGroup(group), kgo.ConsumeTopics(topic))
		defer worker.Close()
		for n > 0 {
			fetches := worker.PollFetches(ctx)
			for job := range fetches.RecordsAll() {
				job.Ack(result(job))
				n--
			}
			if err := worker.FlushAcks(ctx); err != nil || fetches.Err() != nil {
				t.Fatal(err, fetches.Err())
			}
		}
	}
	work("retriers", "flaky", 2*storedJobs, func(job *kgo.Record) kgo.AckStatus {
		if job.Offset%2 == 0 {
			return kgo.AckRelease
		}
		return kgo.AckAccept
	})
	work("rejecters", "broken", 1, func(*kgo.Record) kgo.AckStatus { return kgo.AckReject })
	runCommands(t, b, `until gracchus log dump `+b.Options.Dirs[0]+`/__share_group_state-* --json | grep '"part":"last"' >/dev/null; do sleep 1; done`)
}

// checkStoredJobStates checks that the additions are decoded. No client can see the due times, because they have passed by now.
func checkStoredJobStates(t *testing.T, logs string) {
	t.Helper()
	partitions, _ := filepath.Glob(filepath.Join(logs, "__share_group_state-*"))
	dump := harness.Run(t, time.Minute, exec.Command(harness.Binary(t), append([]string{"log", "dump", "--json"}, partitions...)...))
	for _, want := range []string{`"part":"first"`, `"part":"last"`, `"cause":"rejected"`, `"deliveries":3,"dueMs":`} {
		if !strings.Contains(dump, want) {
			t.Errorf("the stored states of the queues lack %s", want)
		}
	}
}

// checkJobData checks the states of the jobs, and lets the dead letter that waits be written.
func checkJobData(t *testing.T, b *harness.Broker) {
	t.Helper()
	var peeked struct {
		Jobs []struct{ Offset, Deliveries int }
	}
	// The last jobs are in the last part of the snapshot, or in the updates after it.
	for _, from := range []int{0, storedJobs / 2, storedJobs - 6} {
		out := runCommands(t, b, "gracchus group peek retriers --json --max-messages 3 --topic flaky --partition 0 --from-offset "+strconv.Itoa(from)+" 2>/dev/null")
		if err := json.Unmarshal([]byte(out), &peeked); err != nil || len(peeked.Jobs) != 3 {
			t.Fatalf("peek from offset %d: %v\n%s", from, err, out)
		}
		for i, job := range peeked.Jobs {
			if job.Offset != from+2*i || job.Deliveries != 3 {
				t.Errorf("the queue has the job %+v, want offset %d with three deliveries", job, from+2*i)
			}
		}
	}
	var described []struct{ Lag int }
	if out := runCommands(t, b, "gracchus group describe retriers --json 2>/dev/null"); json.Unmarshal([]byte(out), &described) != nil || described[0].Lag != storedJobs/2 {
		t.Errorf("the queue is %s, want a lag of %d", out, storedJobs/2)
	}
	letter := runCommands(t, b, `
gracchus config alter topic dlq.rejecters --add-config errors.deadletterqueue.group.enable=true
gracchus group peek rejecters
gracchus consume dlq.rejecters --from-beginning --max-messages 1 --format text`)
	if !strings.Contains(letter, "\tjob\t") || !strings.Contains(letter, "rejected") {
		t.Errorf("the dead letter is %q, want the job and its rejection", letter)
	}
}
