package compat

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/streamsapp"
)

// Each archive in testdata/formats is a log directory that includes the embedded ZooKeeper. A release
// with that data format wrote it (see docs/design/stored-formats.md). There is one archive after a clean
// stop, and one after kill -9 with an open transaction. Commit 473e5075 wrote those of format 6. They also have
// what formats 4 and 5 add, and keep the log directory in "logs" and the remote store in "store".
// format_mirrors_test.go has the formats 7 to 9. The archives of format 12 have all of format 6, and streams groups.
// format_notes_test.go and format_cluster_test.go have the formats 10, 11 and 13 to 18.
//
// To record archives, run TestDataOfEarlierFormats. Set GRACCHUS_BINARY to the binary of that
// release and RECORD_FORMAT to the number of the format.
const formats = "testdata/formats"

const (
	formatRecords = 40 // in each topic
	formatCommit  = 17 // committed offset of the group in partition 0
)

// formatOptions keep the archives small.
func formatOptions(dir string, format int) harness.Options {
	o := harness.Options{Dirs: []string{dir}, Properties: []string{
		"offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2", "log.index.size.max.bytes=4096",
		"gracchus.log.reserve.bytes=0", "share.coordinator.state.topic.num.partitions=2",
	}}
	if format >= 6 {
		o.Dirs = []string{filepath.Join(dir, "logs")}
		o.Properties = append(o.Properties, tieredFormatProperties(filepath.Join(dir, "store"))...)
	}
	if format >= 12 {
		o.Properties = append(o.Properties, streamsapp.BareProperties...)
	}
	return o
}

func TestDataOfEarlierFormats(t *testing.T) {
	format := harness.FromEnvironment(t, "RECORD_FORMAT", 0)
	if format > 0 {
		for _, killed := range []bool{false, true} {
			recordDataFormat(t, format, killed)
		}
	}
	archives, err := filepath.Glob(filepath.Join(formats, "*.tar.gz"))
	if err != nil || len(archives) < 8 {
		t.Fatalf("%d archives, error %v; want at least 8", len(archives), err)
	}
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			dir := unpackFormat(t, archive)
			number, _, _ := strings.Cut(filepath.Base(archive), "-")
			format, err := strconv.Atoi(number)
			if err != nil {
				t.Fatal(err)
			}
			if format >= 6 {
				checkStoredJobStates(t, filepath.Join(dir, "logs"))
			}
			b := harness.StartGracchus(t, formatOptions(dir, format))
			check := func() {
				checkData(t, b)
				if format >= 3 {
					checkGroupData(t, b)
				}
				if format >= 6 {
					checkRelayData(t, b)
					checkJobData(t, b)
					checkTieredData(t, b, "tiered")
				}
				if format >= 12 {
					checkStreamsData(t, b)
				}
			}
			check()
			b.StopCleanly(t)
			b = harness.StartGracchus(t, formatOptions(dir, format)) // the data as the current version has left it
			check()
			b.StopCleanly(t)
		})
	}
}

// recordDataFormat writes an archive.
func recordDataFormat(t *testing.T, format int, killed bool) {
	dir := t.TempDir()
	b := harness.StartGracchus(t, formatOptions(dir, format))
	createTopic(t, b, "plain", 2, map[string]string{"max.message.bytes": "123456"})
	createTopic(t, b, "compacted", 1, map[string]string{"cleanup.policy": "compact"})
	client := franz(t, b)
	produce(t, client, "plain", 2, 0, formatRecords)
	ctx := within(t, time.Minute)
	for i := range formatRecords {
		if err := client.ProduceSync(ctx, keyed(i)).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	var offsets kadm.Offsets
	offsets.AddOffset("plain", 0, formatCommit, -1)
	if err := kadm.NewClient(client).CommitAllOffsets(ctx, "readers", offsets); err != nil {
		t.Fatal(err)
	}
	if format >= 6 {
		recordRelayData(t, b)
		recordJobData(t, b)
		recordTieredData(t, b, "tiered")
	}
	ctx = within(t, time.Minute)
	if format >= 12 {
		recordStreamsData(ctx, t, b)
	}
	recordGroupData(ctx, t, b)
	createTopic(t, b, "transactional", 1, nil)
	tx := franz(t, b, kgo.TransactionalID("writer"))
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		transact(ctx, t, tx, end)
	}
	if killed {
		if err := tx.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := tx.ProduceSync(ctx, &kgo.Record{Topic: "transactional", Value: []byte("open")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		b.Kill()
	} else {
		b.StopCleanly(t)
	}
	packFormat(t, dir, formats, format, killed)
}

// unpackFormat returns a new directory with the content of an archive.
func unpackFormat(t *testing.T, archive string) (dir string) {
	dir = t.TempDir()
	if out, err := exec.Command("tar", "-xzf", archive, "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("tar: %v\n%s", err, out)
	}
	return dir
}

// packFormat writes an archive of dir into a folder.
func packFormat(t *testing.T, dir, folder string, format int, killed bool) {
	if err := os.MkdirAll(folder, 0o755); err != nil {
		t.Fatal(err)
	}
	state := map[bool]string{false: "stopped", true: "killed"}[killed]
	archive, err := filepath.Abs(filepath.Join(folder, fmt.Sprintf("%d-%s.tar.gz", format, state)))
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("tar", "--sparse", "-czf", archive, "-C", dir, ".").CombinedOutput(); err != nil {
		t.Fatalf("tar: %v\n%s", err, out)
	}
}

// awaitOutput repeats a command until its output has a text.
func awaitOutput(t *testing.T, b *harness.Broker, command, text string) {
	t.Helper()
	runCommands(t, b, fmt.Sprintf(`until { gracchus %s || true; } 2>&1 | grep -F '%s' >/dev/null; do sleep 0.1; done`, command, text))
}

func expectError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s got %v, want %v", what, got, want)
	}
}

// keyed returns record i of the compacted topic.
func keyed(i int) *kgo.Record {
	return &kgo.Record{Topic: "compacted", Key: fmt.Appendf(nil, "key %d", i), Value: fmt.Appendf(nil, "value %d", i)}
}

// transact runs a transaction with one record. The value is the result of the transaction.
func transact(ctx context.Context, t *testing.T, client *kgo.Client, end kgo.TransactionEndTry) {
	t.Helper()
	if err := client.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	value := map[kgo.TransactionEndTry]string{kgo.TryCommit: "committed", kgo.TryAbort: "aborted"}[end]
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "transactional", Value: []byte(value)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if err := client.EndTransaction(ctx, end); err != nil {
		t.Fatal(err)
	}
}

// checkData checks all data that recordDataFormat has written.
func checkData(t *testing.T, b *harness.Broker) {
	t.Helper()
	ctx := within(t, time.Minute)
	admin := kadm.NewClient(franz(t, b))
	configs, err := admin.DescribeTopicConfigs(ctx, "plain")
	if err != nil {
		t.Fatal(err)
	}
	if c := configs[0].Configs; !slices.ContainsFunc(c, func(c kadm.Config) bool {
		return c.Key == "max.message.bytes" && c.MaybeValue() == "123456"
	}) {
		t.Errorf("the topic has the configuration %+v, want max.message.bytes=123456", c)
	}
	committed, err := admin.FetchOffsets(ctx, "readers")
	if err != nil {
		t.Fatal(err)
	}
	if o, _ := committed.Lookup("plain", 0); o.At != formatCommit {
		t.Errorf("the committed offset is %d, want %d", o.At, formatCommit)
	}
	for p := range 2 {
		for i, r := range readPartition(ctx, t, b, "plain", int32(p), formatRecords/2) {
			if err := fromFranz(r).Same(harness.MakeRecord(2*i + p)); r.Offset != int64(i) || err != nil {
				t.Fatalf("plain-%d: record %d is at offset %d, error %v", p, i, r.Offset, err)
			}
		}
	}
	for i, r := range readPartition(ctx, t, b, "compacted", 0, formatRecords) {
		if want := keyed(i); r.Offset != int64(i) || !bytes.Equal(r.Key, want.Key) || !bytes.Equal(r.Value, want.Value) {
			t.Fatalf("compacted-0: record %d is %s = %s at offset %d, want %s = %s", i, r.Key, r.Value, r.Offset, want.Key, want.Value)
		}
	}
	if got := string(readPartition(ctx, t, b, "transactional", 0, 1)[0].Value); got != "committed" {
		t.Errorf("the first record with read_committed is %q, want committed", got)
	}
	// The broker must know the transactional id. A new producer with this id must be able to
	// continue, and aborts the open transaction.
	transact(ctx, t, franz(t, b, kgo.TransactionalID("writer")), kgo.TryAbort)
}

// readPartition reads the first n records of a partition, with read_committed.
func readPartition(ctx context.Context, t *testing.T, b *harness.Broker, topic string, partition int32, n int) []*kgo.Record {
	t.Helper()
	client := franz(t, b, kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(0)}}))
	var records []*kgo.Record
	for len(records) < n {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("%s-%d after %d records: %v", topic, partition, len(records), err)
		}
		records = append(records, fetches.Records()...)
	}
	return records[:n]
}
