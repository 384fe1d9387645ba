package doctor

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

func TestMigrationBackToKafka(t *testing.T) {
	t.Parallel()
	address, settings := start(t, "gracchus.create.topics=out,failed,in:1:1:gracchus.relay.enable=true:gracchus.relay.failed.topic=failed:gracchus.relay.route.out=#")
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic("in"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	cfg, err := client.Load("", "")
	if err != nil {
		t.Fatal(err)
	}
	examine := func(toKafka bool) Report {
		t.Helper()
		r, err := ExamineMigration(t.Context(), MigrationConfig{Settings: settings, Client: cfg, ToKafka: toKafka, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	// produce sends a record, and examines the cluster when the leader has read it.
	produce := func(header, value string, read func(diagnose.Problem) bool) Report {
		t.Helper()
		record := &kgo.Record{Headers: []kgo.RecordHeader{{Key: "relay.id", Value: []byte("a")}, {Key: header, Value: []byte(value)}}}
		if err := cl.ProduceSync(t.Context(), record).FirstErr(); err != nil {
			t.Fatal(err)
		}
		var r Report
		poll.UntilNil(t, "the relay has read the record", func() error {
			r = examine(true)
			if len(r.Problems) > 0 && !read(r.Problems[0]) {
				return fmt.Errorf("the problems are %+v", r.Problems)
			}
			return nil
		})
		return r
	}
	waiting := func(p diagnose.Problem) bool {
		return slices.Equal(p.Affected, []string{"in (0 undecided, 1 waiting, 0 ready, 0 unread)"})
	}
	r := produce("relay.delay.ms", "3600000", waiting)
	check(t, r, "relay-pending: passes none on", "relay-settings: MirrorMaker")
	if len(r.Problems) == 0 || !waiting(r.Problems[0]) || r.Problems[0].Level != diagnose.Failure {
		t.Errorf("the problems are %+v", r.Problems)
	}
	r = examine(false)
	check(t, r)
	if good := strings.Join(r.Good, "\n"); !strings.Contains(good, "1 relay topic: in.") || !strings.Contains(good, "--to-kafka") {
		t.Errorf("the report says %q", r.Good)
	}

	check(t, produce("relay.action", "cancel", func(p diagnose.Problem) bool { return p.Level == diagnose.Warning }), "relay-settings: 1 relay topic has settings")
	if _, err := kadm.NewClient(cl).DeleteTopic(t.Context(), "in"); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the deleted topic is no problem", func() bool { return len(examine(true).Problems) == 0 })
	check(t, examine(true))
}

// Without a report, records may be pending.
func TestMigrationBackToKafkaWithoutReports(t *testing.T) {
	byKafka := diagnose.RelayTopic{Name: "a", Partitions: make([]diagnose.RelayPartition, 1)}
	byKafka.Partitions[0].State = diagnose.RelayUnsupported
	check(t, Report{Problems: diagnose.RelaysBeforeKafka([]string{"a", "b"}, []diagnose.RelayTopic{byKafka})},
		"relay-unknown: 2 relay topics have partitions", "relay-settings: 2 relay topics")
}
