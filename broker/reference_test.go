package broker_test

import (
	"context"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"text/template"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/broker/internal/reporter"
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cluster/failover"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/reference"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// TestReferencePage generates docs/reference/metrics.md from the metrics of a broker that uses all features. The template
// has the prose, and puts each family into a section.
func TestReferencePage(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("some metrics exist only on Linux")
	}
	var exposed string
	synctest.Test(t, func(t *testing.T) { exposed = exposeAllMetrics(t) })
	checkSourceIsExposed(t, exposed)
	checkBudgetsAreDescribed(t, exposed)

	left := parseFamilies(t, exposed)
	table := func(patterns ...string) string {
		text := reference.Header("Metric", "Type", "Labels", "Meaning")
		for _, pattern := range patterns {
			before := len(left)
			for _, name := range slices.Sorted(maps.Keys(left)) {
				if matches, _ := path.Match(pattern, name); matches {
					f := left[name]
					text += reference.Row("`"+name+"`", f.kind, strings.Join(slices.Sorted(maps.Keys(f.labels)), ", "), f.help)
					delete(left, name)
				}
			}
			if len(left) == before {
				t.Errorf("testdata/metrics.tmpl: no further family matches %s", pattern)
			}
		}
		return strings.TrimSuffix(text, "\n")
	}
	layout, err := template.New("metrics.tmpl").Funcs(template.FuncMap{"table": table}).ParseFiles("testdata/metrics.tmpl")
	if err != nil {
		t.Fatal(err)
	}
	var page strings.Builder
	if err := layout.Execute(&page, nil); err != nil {
		t.Fatal(err)
	}
	for name := range left {
		t.Errorf("%s has no section in testdata/metrics.tmpl", name)
	}
	if !t.Failed() {
		reference.Check(t, "metrics.md", page.String())
	}
}

// checkBudgetsAreDescribed compares the budgets that the parts report with those for which doctor has advice.
func checkBudgetsAreDescribed(t *testing.T, exposed string) {
	reported := map[string]bool{}
	for _, match := range regexp.MustCompile(`gracchus_budget_limit\{budget="(.*)"\}`).FindAllStringSubmatch(exposed, -1) {
		reported[match[1]] = true
	}
	for _, b := range sizing.Budgets {
		if b.Name != "" && !reported[b.Name] {
			t.Errorf("no part reports the budget %s: add the part to parts.budgets", b.Name)
		}
		delete(reported, b.Name)
	}
	for name := range reported {
		t.Errorf("the budget %s has no advice: describe it in sizing.Budgets", name)
	}
}

// exposeAllMetrics brings a broker into a state in which each family has a series with all its labels, and returns the metrics.
func exposeAllMetrics(t *testing.T) string {
	sources := t.TempDir()
	h := simulator.NewHost()
	if err := h.Disk.MkdirAll("/remote", 0o755); err != nil {
		t.Fatal(err)
	}
	b := h.Start(t, map[string]string{
		"metrics.listener": "127.0.0.1:9644", "gracchus.remote.url": "file:///remote", "gracchus.remote.upload.ms": "1000",
		"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
		"rlmm.config.remote.log.metadata.topic.num.partitions": "1", "log.retention.check.interval.ms": "10000",
		mirrorconfig.SourcesDir: sources,
	})
	defer simulator.Stop(t, b)
	c := h.Client(t)
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	followSource(t, c, h.Neighbour(), sources)
	simulator.CreateTopic(t, c, "jobs", 1, nil)
	simulator.CreateTopic(t, c, "failed", 1, nil)
	simulator.CreateTopic(t, c, "tiered", 1, map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1000"})
	simulator.CreateTopic(t, c, "unrouted", 1, map[string]string{relayconfig.Enable: "true", relayconfig.FailedTopic: "failed", relayconfig.DedupWindowMS: "1000"})
	for _, topic := range []string{"jobs", "tiered", "unrouted"} {
		simulator.Produce(t, c, topic, 1, "a")
	}

	admin := kadm.NewClient(c)
	var start kadm.Offsets
	start.AddOffset("jobs", 0, 0, -1)
	if err := admin.CommitAllOffsets(ctx, "readers", start); err != nil {
		t.Fatal(err)
	}
	if _, err := admin.AlterShareGroupOffsets(ctx, "workers", start); err != nil {
		t.Fatal(err)
	}
	simulator.CreateTopic(t, c, "expiring", 1, map[string]string{"retention.ms": "1000"})
	simulator.Produce(t, c, "expiring", 1, "a")
	if err := admin.CommitAllOffsets(ctx, "overtaken", kadm.Offsets{"expiring": {0: {Topic: "expiring", LeaderEpoch: -1}}}); err != nil {
		t.Fatal(err)
	}
	worker := h.Client(t, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	defer worker.Close()
	if err := worker.PollFetches(ctx).Err(); err != nil {
		t.Fatal(err)
	}

	time.Sleep(2 * time.Minute) // in the bubble: until the tiered record is only remote, and the queue was checked for losses
	simulator.Consume(t, h, "tiered", 0, 1)
	// A single broker has no links and no evictions. parseFamilies keeps the later of two families with one name.
	b.Parts().Metrics.Add(failover.Status{Unreachable: []zkmeta.Vote{{Evidence: zkmeta.Silent}}, Membership: &zkmeta.Membership{Evictions: []zkmeta.Eviction{{}}}}.WriteMetrics)
	b.Parts().Metrics.Add(reporter.Waits{{Topic: "jobs", For: []int32{2}}}.WriteMetrics)
	var out strings.Builder
	if err := b.Parts().Metrics.Write(&out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// followSource starts another cluster on a host, and creates a mirror of its topic. sources is the folder in which the
// broker of c looks for the connections of its mirrors.
func followSource(t *testing.T, c *kgo.Client, h *simulator.Host, sources string) {
	const address = "127.0.0.2:9092"
	source := h.Start(t, map[string]string{"listeners": "PLAINTEXT://" + address, "offsets.topic.num.partitions": "1"})
	t.Cleanup(func() { simulator.Stop(t, source) })
	creator := h.Client(t, kgo.SeedBrokers(address))
	defer creator.Close()
	simulator.CreateTopic(t, creator, "t", 1, nil)
	if err := os.WriteFile(filepath.Join(sources, "old.properties"), []byte("bootstrap.servers="+address), 0o600); err != nil {
		t.Fatal(err)
	}
	settings := map[string]string{mirrorconfig.Topics: "t", mirrorconfig.ClusterID: source.Info().ClusterID}
	if err := mirrors.Store(t.Context(), c, "old", nil, settings); err != nil {
		t.Fatal(err)
	}
}

type metricFamily struct {
	kind, help string
	labels     map[string]bool // as Markdown
	series     int
}

// parseFamilies reads Prometheus' text format.
func parseFamilies(t *testing.T, exposed string) map[string]*metricFamily {
	families := map[string]*metricFamily{}
	label := regexp.MustCompile(`[{,](\w+)="`)
	var f *metricFamily
	for line := range strings.Lines(exposed) {
		switch fields := strings.SplitN(strings.TrimSpace(line), " ", 4); {
		case strings.HasPrefix(line, "# HELP "):
			if len(fields) < 4 {
				t.Fatalf("%s has no help text", fields[2])
			}
			f = &metricFamily{help: fields[3], labels: map[string]bool{}}
			families[fields[2]] = f
		case strings.HasPrefix(line, "# TYPE "):
			f.kind = fields[3]
		default:
			f.series++
			for _, m := range label.FindAllStringSubmatch(line, -1) {
				f.labels["`"+m[1]+"`"] = true
			}
		}
	}
	for name, f := range families {
		if f.series == 0 {
			t.Errorf("%s has no series, so its labels are unknown: extend exposeAllMetrics", name)
		}
	}
	return families
}
