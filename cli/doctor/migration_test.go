package doctor

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/client"
)

// A cluster of Gracchus has nothing that Gracchus does not support, apart from what the test adds.
func TestExamineMigration(t *testing.T) {
	address, settings := start(t)
	cl, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 2, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	cfg, err := client.Load("", "")
	if err != nil {
		t.Fatal(err)
	}
	examine := func(refused ...diagnose.Finding) Report {
		t.Helper()
		r, err := ExamineMigration(t.Context(), MigrationConfig{Settings: settings, Client: cfg, Refused: refused, Ignored: []string{"num.io.threads"}, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	r := examine()
	if len(r.Problems) > 0 || len(r.Skipped) > 0 {
		t.Errorf("problems %+v, skipped %q", r.Problems, r.Skipped)
	}
	for _, want := range []string{"releases of Kafka: 3.9", "2 partitions in 1 topic", "in Gracchus: num.io.threads."} {
		if !strings.Contains(strings.Join(r.Good, "\n"), want) {
			t.Errorf("%q lacks %q", r.Good, want)
		}
	}
	check(t, examine(diagnose.Finding{Text: "a: no", Where: "server.properties"}), "refused-setting: a: no")
}
