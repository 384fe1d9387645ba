package cluster

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/protocol"
)

// TestPowerBookFinds checks that the rules of TestPowerFailures can fail. Each case has one write of two records at offset 7.
func TestPowerBookFinds(t *testing.T) {
	gap := func(partition int32, from int64) lossReport {
		return lossReport{Kind: "records", Topic: eventsTopic, Partition: partition, From: from, To: 100}
	}
	byID := []lossReport{{Kind: "transaction", TransactionalID: "writer"}}
	for name, tt := range map[string]struct {
		topic   string
		state   writeState
		visible int // how many of the records
		reports []lossReport
		want    string
	}{
		"nothing is lost":                   {eventsTopic, writeDone, 2, nil, ""},
		"a reported loss":                   {eventsTopic, writeDone, 1, []lossReport{gap(1, 7)}, ""},
		"a report of other offsets":         {eventsTopic, writeDone, 1, []lossReport{gap(1, 8), gap(0, 7)}, "lost without a report"},
		"an aborted transaction":            {paymentsTopic, writeHidden, 0, nil, ""},
		"an aborted record is visible":      {paymentsTopic, writeHidden, 1, byID, "which nobody has committed"},
		"a reported transaction":            {paymentsTopic, writeDone, 1, byID, ""},
		"a half transaction":                {paymentsTopic, writeInDoubt, 1, nil, "no report has its id"},
		"a commit is lost":                  {paymentsTopic, writeDone, 0, nil, "no report has its id"},
		"a synced transaction is not whole": {syncedTopic, writeDone, 1, byID, "only synced topics"},
	} {
		t.Run(name, func(t *testing.T) {
			book, logs := newPowerBook(), newPowerLogs()
			write, records := book.begin(&powerWriter{name: "writer", transactional: tt.topic != eventsTopic,
				partitions: []protocol.TopicPartition{{Topic: tt.topic, Partition: 0}, {Topic: tt.topic, Partition: 1}}})
			for _, r := range records {
				r.Offset = 7
				book.noteResults(write, kgo.ProduceResults{{Record: r}})
			}
			book.setState(write, tt.state)
			book.noteFailure()
			for _, r := range records[:tt.visible] {
				logs.add(r)
			}
			said := strings.Join(book.judge(book.snapshot(), logs, tt.reports), "\n")
			if (tt.want == "") != (said == "") || !strings.Contains(said, tt.want) {
				t.Errorf("the book says %q, want %q", said, tt.want)
			}
		})
	}
}
