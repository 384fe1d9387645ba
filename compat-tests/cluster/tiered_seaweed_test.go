package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
)

// TestTieredOnSeaweedFS uses an S3 server that checks signatures. The broker begins with a wrong key: it must keep its
// segments, and name the cause but not the key. With the right key it uploads them in parts, reads them, and deletes them.
func TestTieredOnSeaweedFS(t *testing.T) {
	t.Parallel()
	const (
		topic    = "signed"
		prefix   = "odd prefix/ü+a=b&c%20(d)~/no-slash_" // a signature must encode these characters as the server does
		secret   = "rsm.config.storage.aws.secret.access.key="
		wrongKey = "wrong0but0just0as0secret"
	)
	store := harness.StartSeaweedFS(t)
	c := harness.StartCluster(t, harness.ClusterOptions{Brokers: 1, Embedded: true, Session: steadySession, Metrics: true,
		Properties: slices.Concat(store.PluginProperties(t), quickTiering, []string{
			"rsm.config.key.prefix=" + prefix, "rsm.config.storage.s3.multipart.upload.part.size=5242880", secret + wrongKey,
		})})
	m, broker, objects := c.Member(1), client(t, c.Addrs()), openBucket(t, store)
	create(t, broker, topic, 1, 1, topicSettings(coldSettings("segment.bytes=12000000")...))
	produceBytes(t, broker, topic, 1, 13_000)
	awaitFailure(t, broker, topic, tierstatus.Upload, tierstatus.Denied)
	m.WaitFor("level=(WARN|ERROR).*SignatureDoesNotMatch", tieredPatience)
	if said, err := runCommand(t, m, "doctor"); err == nil || !strings.Contains(said, "SignatureDoesNotMatch") {
		t.Errorf("doctor does not report the wrong key: error %v\n%s", err, said)
	}
	expectHidden(t, m, topic, wrongKey)
	written := readAll(t, c, topic)[0]

	// The size of a compressed object is unknown when its upload begins.
	for round, compressed := range []bool{false, true} {
		m.Terminate(time.Minute)
		m.Set(secret+harness.StoreSecretKey, fmt.Sprint("rsm.config.compression.enabled=", compressed))
		m.Start()
		if compressed {
			produceBytes(t, broker, topic, 1, len(written)) // the same values again
		}
		awaitCold(t, m, topic, 0)
		if logs := objects.list(prefix+topic, ".log"); len(logs) != round+1 || !strings.HasSuffix(logs[round].ETag, "-3") {
			t.Fatalf("want %d segments with three parts each, got %+v", round+1, logs)
		}
		sameValue := func(a, b *kgo.Record) bool { return bytes.Equal(a.Value, b.Value) }
		if !slices.EqualFunc(readAll(t, c, topic)[0], slices.Repeat(written, round+1), sameValue) {
			t.Errorf("the records from the store differ; compressed: %v", compressed)
		}
	}
	if said, _ := runCommand(t, m, "doctor"); strings.Contains(said, "SignatureDoesNotMatch") {
		t.Errorf("doctor still reports the wrong key:\n%s", said)
	}
	beginning, _, _ := strings.Cut(harness.StoreSecretKey, "/") // the rest may be escaped
	expectHidden(t, m, topic, beginning)
	deleteTopic(t, broker, topic)
	objects.awaitNone(prefix + topic)
	expectNoErrors(t, m)
}

// runCommand runs a command of Gracchus against a broker, and returns its output.
func runCommand(t *testing.T, m *harness.Member, args ...string) (string, error) {
	said, err := exec.CommandContext(within(t, tieredPatience), harness.Binary(t), append(args, "--bootstrap-server", m.Addr)...).CombinedOutput()
	return string(said), err
}

// expectHidden looks for a secret in a broker's console, metrics, settings and log, and in the output of commands.
func expectHidden(t *testing.T, m *harness.Member, topic, secret string) {
	t.Helper()
	places := consolePages(t, m.Metrics)
	places["DescribeConfigs"] = brokerConfigs(t, m)
	for _, command := range []string{"doctor", "doctor --json", "topic describe " + topic} {
		places[command], _ = runCommand(t, m, strings.Fields(command)...)
	}
	places["the log"] = m.Output()
	for place, content := range places {
		if strings.Contains(content, secret) {
			t.Errorf("%s reveals the secret key", place)
		}
	}
	if settings := places["DescribeConfigs"]; !strings.Contains(settings, "remote.log.storage.system.enable") || len(places) < 12 {
		t.Errorf("the search covers only %d places, and these settings: %s", len(places), settings)
	}
}

// brokerConfigs returns a broker's settings with their synonyms, as JSON.
func brokerConfigs(t *testing.T, m *harness.Member) string {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms = true
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(m.ID)}}
	resp, err := req.RequestWith(within(t, time.Minute), client(t, []string{m.Addr}))
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := json.Marshal(resp)
	if err != nil {
		t.Fatal(err)
	}
	return string(encoded)
}

var consoleLink = regexp.MustCompile(`href="(/[^"#]*)`)

// consolePages returns the metrics, and the pages that are at most two links away from the console's first one.
func consolePages(t *testing.T, addr string) map[string]string {
	pages, paths := map[string]string{}, []string{"/", "/metrics"}
	for range 3 {
		for _, path := range paths {
			if _, done := pages[path]; done {
				continue
			}
			resp, err := http.Get("http://" + addr + path)
			if err != nil {
				t.Fatal(err)
			}
			page, err := io.ReadAll(resp.Body)
			resp.Body.Close()
			if err != nil {
				t.Fatal(err)
			}
			pages[path] = string(page)
			for _, link := range consoleLink.FindAllStringSubmatch(pages[path], -1) {
				paths = append(paths, html.UnescapeString(link[1]))
			}
		}
	}
	return pages
}
