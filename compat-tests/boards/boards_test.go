// Package boards checks that the panels of boards for Kafka show something: a Prometheus reads the
// metrics of running brokers and evaluates the queries.
package boards

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

func TestMain(m *testing.M) {
	code := m.Run()
	harness.StopShared()
	os.Exit(code)
}

const (
	topic = "orders"
	group = "shop"
	guide = "docs/guides/monitoring.md"
)

// TestBoards evaluates all panels in testdata/panels.txt while clients use a cluster. To check other
// boards, too, export them from Grafana as JSON into a folder, and set GRAFANA_BOARDS to it.
func TestBoards(t *testing.T) {
	harness.Fetch(t, "prometheus")
	panels := append(ownPanels(t), guideAlerts(t)...)
	if folder := os.Getenv("GRAFANA_BOARDS"); folder != "" {
		panels = append(panels, grafanaPanels(t, folder)...)
	}
	sources := t.TempDir()
	cluster := harness.StartCluster(t, harness.ClusterOptions{Embedded: true, Metrics: true, Session: 20 * time.Second, Properties: []string{
		"offsets.topic.num.partitions=3", "offsets.topic.replication.factor=3", "share.coordinator.state.topic.num.partitions=3",
		"gracchus.remote.url=file://" + t.TempDir(), "gracchus.mirror.sources.dir=" + sources,
	}})
	useMirror(t, cluster, sources)
	var targets []string
	for _, m := range cluster.Members {
		targets = append(targets, m.Metrics)
	}
	prometheus := startPrometheus(t, targets)

	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	stop := use(t, ctx, cluster)
	defer stop()

	// Most queries compare samples of some seconds. Repeat those without a result until time is up.
	var left []panel
	for _, p := range panels {
		if !notOurs.MatchString(p.query) {
			left = append(left, p)
		}
	}
	checked := len(left)
	poll.Every(time.Second).Reaches(func() bool {
		left = slices.DeleteFunc(left, func(p panel) bool { return prometheus.hasData(t, fill(p.query)) })
		return len(left) == 0
	})
	for _, p := range left {
		t.Errorf("this panel is empty: %v", p)
	}
	t.Logf("%d panels have data", checked-len(left))
	awaitQueuePlot(t, targets)
}

// awaitQueuePlot waits until the console of the idle queue's coordinator plots the records of all leaders.
func awaitQueuePlot(t *testing.T, consoles []string) {
	t.Helper()
	plots := func(address string) bool {
		resp, err := http.Get("http://" + address + "/queue?id=idle")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		page, _ := io.ReadAll(resp.Body)
		return strings.Contains(string(page), "Ready <b>7</b>")
	}
	poll.Every(500*time.Millisecond).Until(t, "a console plots the 7 ready records of the idle queue", func() bool {
		return slices.ContainsFunc(consoles, plots)
	})
}

// use produces and consumes until the returned function is called.
func use(t *testing.T, ctx context.Context, cluster *harness.Cluster) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(ctx)
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.AutoCommitInterval(500*time.Millisecond), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 3, 3, map[string]*string{"min.insync.replicas": kadm.StringPtr("2")}, topic); err != nil {
		t.Fatal(err)
	}
	useQueue(t, ctx, cluster)
	// The alerts for relay topics need their series.
	harness.Run(t, time.Minute, exec.Command(harness.Binary(t), "relay", "create", "timers", "--route", "fired=#", "-b", cluster.Addrs()[0]))
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for ctx.Err() == nil {
			client.PollFetches(ctx)
		}
	}()
	go func() {
		for n := 0; ctx.Err() == nil; n++ {
			client.Produce(ctx, &kgo.Record{Topic: topic, Value: []byte("order " + strconv.Itoa(n))}, nil)
			time.Sleep(2 * time.Millisecond)
		}
	}()
	return func() {
		cancel()
		<-ended
		client.Close()
	}
}

// useMirror lets one topic follow another cluster, and begins a drill of a second one.
func useMirror(t *testing.T, cluster *harness.Cluster, sources string) {
	t.Helper()
	source := harness.StartCluster(t, harness.ClusterOptions{Brokers: 1, Embedded: true}).Addrs()[0]
	if err := os.WriteFile(filepath.Join(sources, "old.properties"), []byte("bootstrap.servers="+source), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(address, command string) {
		harness.Run(t, time.Minute, exec.Command(harness.Binary(t), append(strings.Fields(command), "-b", address)...))
	}
	run(source, "topic create copied")
	run(source, "topic create tried")
	run(cluster.Addrs()[0], "mirror create old --topics copied|tried --yes")
	run(cluster.Addrs()[0], "mirror drill begin old --topics tried --yes")
}

// useQueue starts a queue whose worker rejects all records until ctx ends, and a queue without workers
// that has 7 records left.
func useQueue(t *testing.T, ctx context.Context, cluster *harness.Cluster) {
	t.Helper()
	run := func(input, command string) {
		cmd := exec.Command(harness.Binary(t), append(strings.Fields(command), "-b", cluster.Addrs()[0])...)
		cmd.Stdin = strings.NewReader(input)
		harness.Run(t, time.Minute, cmd)
	}
	run("", "group create-queue workers --dead-letters --topic "+topic)
	run("", "group create-queue idle --topic backlog --partitions 3")
	for _, partition := range []string{"0", "1", "2"} { // each has another leader
		run("a\nb\nc\n", "produce backlog --partition "+partition)
	}
	run("", "consume backlog --queue idle --max-messages 2")
	worker, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.ShareGroup("workers"), kgo.ConsumeTopics(topic))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(worker.Close)
	go func() {
		for ctx.Err() == nil {
			worker.PollFetches(ctx).EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckReject) })
		}
	}()
}

// yamlBlock returns the block of a page that contains a text.
func yamlBlock(t *testing.T, page, contains string) string {
	t.Helper()
	for _, block := range harness.Page(t, page).Fenced() {
		if block.Language == "yaml" && strings.Contains(block.Text, contains) {
			return block.Text + "\n"
		}
	}
	t.Fatalf("%s has no YAML with %q", page, contains)
	return ""
}

// guideAlerts returns a query for each alert of the guide. Three alerts must fire in this test. The others must find
// their series, and stay silent.
func guideAlerts(t *testing.T) (alerts []panel) {
	t.Helper()
	threshold := regexp.MustCompile(` (>|==) \d+$`)
	for _, rule := range regexp.MustCompile(`alert: (\w+)\s+expr: (.+)`).FindAllStringSubmatch(yamlBlock(t, guide, "alert:"), -1) {
		name, query := rule[1], rule[2]
		if name != "QueueWithoutWorkers" && name != "RecordsGivenUp" && name != "MirrorDrillForgotten" {
			query = fmt.Sprintf("(%s) unless (%s)", threshold.ReplaceAllString(query, ""), query)
		}
		alerts = append(alerts, panel{guide, name, query})
	}
	if len(alerts) == 0 {
		t.Fatal(guide, "has no alerts")
	}
	return alerts
}

// prometheus is a running Prometheus.
type prometheus struct{ url string }

func startPrometheus(t *testing.T, targets []string) prometheus {
	t.Helper()
	dir, address := t.TempDir(), fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
	file := filepath.Join(dir, "prometheus.yml")
	otherNames := yamlBlock(t, "docs/reference/http.md", "target_label: __name__")
	// Some boards select the container of the brokers, a label that Prometheus adds in Kubernetes.
	config := fmt.Sprintf(`
global: {scrape_interval: 1s}
rule_files: [alerts.yml]
scrape_configs:
  - job_name: kafka
    static_configs: &brokers
      - targets: ['%s']
        labels: {container: kafka}
  - job_name: integrations/kafka
    static_configs: *brokers
%s`, strings.Join(targets, "', '"), otherNames)
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	// Prometheus does not start with invalid rules.
	if err := os.WriteFile(filepath.Join(dir, "alerts.yml"), []byte(yamlBlock(t, guide, "alert:")), 0o600); err != nil {
		t.Fatal(err)
	}
	harness.StartProcess(t, "Prometheus", exec.Command(harness.Fetch(t, "prometheus"),
		"--config.file="+file, "--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address="+address))
	p := prometheus{"http://" + address}
	poll.Within(20*time.Second).Every(100*time.Millisecond).UntilNil(t, "Prometheus is ready", func() error {
		resp, err := http.Get(p.url + "/-/ready")
		if err != nil {
			return err
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return errors.New(resp.Status)
		}
		return nil
	})
	return p
}

// hasData evaluates a query, and reports whether the result has a number.
func (p prometheus) hasData(t *testing.T, query string) bool {
	t.Helper()
	resp, err := http.Get(p.url + "/api/v1/query?query=" + url.QueryEscape(query))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	var answer struct {
		Error string
		Data  struct {
			ResultType string
			Result     json.RawMessage
		}
	}
	if err == nil {
		err = json.Unmarshal(text, &answer)
	}
	if err != nil || answer.Error != "" {
		t.Fatalf("%s: %v %s", query, err, answer.Error)
	}
	if answer.Data.ResultType != "vector" {
		return true // a number
	}
	var series []struct{ Value [2]any }
	if err := json.Unmarshal(answer.Data.Result, &series); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	for _, s := range series {
		if s.Value[1] != "NaN" {
			return true
		}
	}
	return false
}
