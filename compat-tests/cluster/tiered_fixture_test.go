package cluster

import (
	"archive/zip"
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestTieredRecordedKafka starts Gracchus on the logs, the znodes and the bucket that a Kafka 3.9.2 has left. It must
// answer as that Kafka did, also after kill -9.
func TestTieredRecordedKafka(t *testing.T) {
	t.Parallel()
	kafka, store := unpackRecordedKafka(t), harness.StartFakeStore(t)
	objects := openBucket(t, store.Store)
	kafka.upload(objects)
	o := harness.Options{ZooKeeper: kafka.createZnodes(), Dirs: []string{filepath.Join(kafka.dir, "logs")},
		Properties: slices.Concat(store.PluginProperties(t), quickTiering, []string{
			"rsm.config.key.prefix=tiered/", "rsm.config.chunk.size=4096", "rlmm.config.remote.log.metadata.topic.num.partitions=5",
		})}
	first := harness.StartGracchus(t, o)
	kafka.compare(first)
	first.Kill()
	second := harness.StartGracchus(t, o)
	kafka.compare(second)
	for _, topic := range recordedTopics {
		deleteTopic(t, client(t, []string{second.Addr}), topic)
		objects.awaitNone("tiered/" + topic + "-")
	}
	second.StopCleanly(t)
}

var recordedTopics = []string{"cold", "trimmed"}

// recordedKafka is a copy of the files that Kafka has left. Their README describes them.
type recordedKafka struct {
	t   *testing.T
	dir string
}

func unpackRecordedKafka(t *testing.T) recordedKafka {
	archive, err := zip.OpenReader(filepath.Join(harness.Repository(), "storage/remote/testdata/kafka-3.9.2.zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	dir := t.TempDir()
	if err := os.CopyFS(dir, archive); err != nil {
		t.Fatal(err)
	}
	return recordedKafka{t, dir}
}

func (k recordedKafka) read(name string) []byte {
	content, err := os.ReadFile(filepath.Join(k.dir, name))
	if err != nil {
		k.t.Fatal(err)
	}
	return content
}

func (k recordedKafka) lines(name string) []string {
	return strings.Split(strings.TrimSuffix(string(k.read(name)), "\n"), "\n")
}

func (k recordedKafka) upload(to bucket) {
	err := fs.WalkDir(os.DirFS(filepath.Join(k.dir, "bucket")), ".", func(key string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			to.put(key, k.read("bucket/"+key))
		}
		return err
	})
	if err != nil {
		k.t.Fatal(err)
	}
}

// createZnodes creates the znodes with their versions, and returns the connect string.
func (k recordedKafka) createZnodes() string {
	connect := harness.ZooKeeper(k.t)
	servers, root, _ := strings.Cut(connect, "/")
	conn, _, err := zk.Connect(strings.Split(servers, ","), steadySession, zk.WithLogger(quietZooKeeper{}))
	if err != nil {
		k.t.Fatal(err)
	}
	defer conn.Close()
	for _, line := range k.lines("znodes.tsv") {
		fields := strings.Split(line, "\t")
		name, data := path.Join("/", root, fields[0]), []byte(fields[3])
		if fields[3] == "null" {
			data = nil
		}
		_, err := conn.Create(name, data, 0, zk.WorldACL(zk.PermAll))
		for version, _ := strconv.Atoi(fields[2][1:]); version > 0 && err == nil; version-- {
			_, err = conn.Set(name, data, -1)
		}
		if err != nil {
			k.t.Fatalf("%s: %v", name, err)
		}
	}
	return connect
}

func (k recordedKafka) compare(b *harness.Broker) {
	for _, topic := range recordedTopics {
		for name, level := range map[string]kgo.IsolationLevel{"read_committed": kgo.ReadCommitted(), "read_uncommitted": kgo.ReadUncommitted()} {
			k.compareRecords(fmt.Sprintf("expected/%s.%s.tsv", topic, name), withoutMarkers(readWithMarkers(k.t, []string{b.Addr}, topic, level)))
		}
	}
	k.compareOffsets(client(k.t, []string{b.Addr}))
}

func (k recordedKafka) compareRecords(file string, records []*kgo.Record) {
	want := k.lines(file)
	if len(records) != len(want) {
		k.t.Fatalf("%s: got %d records, want %d", file, len(records), len(want))
	}
	slices.SortStableFunc(records, func(a, b *kgo.Record) int { return cmp.Compare(a.Partition, b.Partition) })
	for i, r := range records {
		if got := fmt.Sprintf("%d\t%d\t%d\t%s", r.Partition, r.Offset, r.Timestamp.UnixMilli(), r.Value); got != want[i] {
			k.t.Fatalf("%s:%d: got %q, want %q", file, i+1, got, want[i])
		}
	}
}

func (k recordedKafka) compareOffsets(c *kgo.Client) {
	for _, line := range k.lines("expected/list-offsets.tsv")[1:] {
		var topic string
		var partition, epoch int32
		var timestamp, offset int64
		if _, err := fmt.Sscan(line, &topic, &partition, &timestamp, &offset, &epoch); err != nil {
			k.t.Fatal(err)
		}
		// The latest offset has the current leader epoch, which a restart may raise.
		if got := listOffset(k.t, c, topic, partition, timestamp); got.offset != offset || got.epoch != epoch && timestamp != latestOffset {
			k.t.Errorf("ListOffsets %d of %s gives %+v, want offset %d in epoch %d", timestamp, partitionName(topic, partition), got, offset, epoch)
		}
	}
}
