package diagnose

import (
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

func TestQueueLosses(t *testing.T) {
	lately, long := time.Now().Add(-time.Hour).UnixMilli(), time.Now().Add(-25*time.Hour).UnixMilli()
	for name, test := range map[string]struct {
		partition QueuePartition // with the offsets 60 to 100 unfinished
		want      []string
	}{
		"far from retention": {QueuePartition{Retention: &RetentionRisk{Time: time.Hour, Bytes: 1000, LogBytes: 1000}}, nil},
		"old": {QueuePartition{Retention: &RetentionRisk{Time: time.Hour, Old: 3, Bytes: -1}},
			[]string{"warning queue-near-retention [jobs-0] Queue q has 3 unfinished records in topic jobs with more than half the age at which retention.ms=3600000"}},
		"large": {QueuePartition{LogStartOffset: 40, Retention: &RetentionRisk{Bytes: 1000, LogBytes: 900}},
			[]string{"warning queue-near-retention [jobs-0] Queue q has 40 unfinished records in topic jobs with more than half the size at which retention.bytes=1000"}},
		"compacted":        {QueuePartition{Retention: &RetentionRisk{Bytes: -1, Compacted: true}}, []string{"warning queue-compacted-topic"}},
		"deleted":          {QueuePartition{LogStartOffset: 70}, []string{"warning queue-lost-records [jobs-0] Queue q has lost up to 10 unfinished records of topic jobs"}},
		"deleted but held": {QueuePartition{LogStartOffset: 70, Report: &sharestatus.Partition{Unacknowledged: 10}}, nil},
		"lost lately":      {QueuePartition{Report: &sharestatus.Partition{Lost: 7, LastLossMS: lately}}, []string{"warning queue-lost-records [jobs-0] Queue q has lost up to 7"}},
		"lost long ago":    {QueuePartition{Report: &sharestatus.Partition{Lost: 7, LastLossMS: long}}, nil},
	} {
		p := test.partition
		p.Topic, p.StartOffset, p.EndOffset, p.Lag = "jobs", 60, 100, 40
		wantProblems(t, name, Queues([]Queue{{Name: "q", Workers: 1, Partitions: []QueuePartition{p}}}), test.want...)
	}
}
