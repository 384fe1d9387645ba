package cli

import (
	"archive/zip"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/bucketrestore"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// folderBucket is a bucket in a folder.
type folderBucket struct {
	t   *testing.T
	dir string
}

// kafkaBucket returns a copy of the bucket that Kafka wrote.
func kafkaBucket(t *testing.T) folderBucket {
	b := folderBucket{t, filepath.Join(t.TempDir(), "bucket", "tiered")}
	archive, err := zip.OpenReader("../storage/remote/testdata/kafka-3.9.2.zip")
	b.must(err)
	defer archive.Close()
	for _, name := range []string{"bucket", "expected"} {
		files, err := fs.Sub(archive, name)
		b.must(err)
		b.must(os.CopyFS(filepath.Join(b.dir, "../..", name), files))
	}
	return b
}

func (b folderBucket) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b folderBucket) files(pattern string) []string {
	files, err := filepath.Glob(filepath.Join(b.dir, pattern))
	b.must(err)
	return files
}

func (b folderBucket) remove(pattern string) {
	for _, file := range b.files(pattern) {
		b.must(os.Remove(file))
	}
}

// produce writes one record to partition 0, and waits for the upload of the segment that begins at an offset.
func (b folderBucket) produce(topic, value string, segment int) {
	b.t.Helper()
	succeed(b.t, value+"\n", "produce", topic, "--partition", "0")
	manifest := fmt.Sprintf("%s-*/0/%020d-*.rsm-manifest", topic, segment)
	poll.Until(b.t, "an upload", func() bool { return len(b.files(manifest)) > 0 })
}

// newBroker returns a broker with empty disks, which has not started.
func (b folderBucket) newBroker(more map[string]string) *storedBroker {
	settings := map[string]string{
		"gracchus.remote.url": "file://" + b.dir, "gracchus.remote.upload.ms": "1000", "remote.log.manager.task.interval.ms": "20",
		"rlmm.config.remote.log.metadata.topic.num.partitions": "1", "log.retention.check.interval.ms": "20", "log.initial.task.delay.ms": "0",
		"log.retention.ms": "1", // restored topics must not take this default
	}
	maps.Copy(settings, more)
	return newStoredBroker(b.t, settings)
}

func (b *storedBroker) fromBucket(code int, flags string, messages ...string) result {
	b.t.Helper()
	got := run(b.t, "", append([]string{"restore", "--from-bucket", b.file}, strings.Fields(flags)...)...)
	if got.code != code {
		b.t.Fatalf("restore --from-bucket %s: exit code %d, want %d: %s", flags, got.code, code, got.err)
	}
	wantParts(b.t, got.err, messages...)
	return got
}

// readRange returns the records from one offset to another, which must have a record, in the form of Kafka's answers.
func readRange(t *testing.T, topic string, partition int32, from, last int64, level kgo.IsolationLevel) (lines []string) {
	t.Helper()
	client, err := newClient(kgo.SeedBrokers(os.Getenv(connect.ServersVariable)), kgo.FetchIsolationLevel(level),
		kgo.MetadataMinAge(20*time.Millisecond), kgo.FetchMaxWait(50*time.Millisecond), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(from)}}))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("%s-%d, after %d records: %v", topic, partition, len(lines), err)
		}
		for r := range fetches.RecordsAll() {
			if lines = append(lines, fmt.Sprintf("%d\t%d\t%d\t%s", partition, r.Offset, r.Timestamp.UnixMilli(), r.Value)); r.Offset >= last {
				return lines
			}
		}
	}
}

// compare reads a partition at both isolation levels, and expects what Kafka answered.
func (b folderBucket) compare(topic string, partition int32, from, last int64) {
	b.t.Helper()
	for name, level := range map[string]kgo.IsolationLevel{"read_committed": kgo.ReadCommitted(), "read_uncommitted": kgo.ReadUncommitted()} {
		data, err := os.ReadFile(filepath.Join(b.dir, "../../expected", topic+"."+name+".tsv"))
		b.must(err)
		want := slices.DeleteFunc(strings.Split(strings.TrimSuffix(string(data), "\n"), "\n"), func(line string) bool {
			fields := strings.Split(line, "\t")
			offset, err := strconv.ParseInt(fields[1], 10, 64)
			b.must(err)
			return fields[0] != fmt.Sprint(partition) || offset < from || offset > last
		})
		if got := readRange(b.t, topic, partition, from, last, level); !slices.Equal(got, want) {
			b.t.Errorf("%s-%d, %s: the %d records differ from Kafka's %d", topic, partition, name, len(got), len(want))
		}
	}
}

func wantOffsets(t *testing.T, got result, want string) {
	t.Helper()
	var plan bucketrestore.Plan
	if err := json.Unmarshal([]byte(got.out), &plan); err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, topic := range plan.Topics {
		for _, p := range topic.Partitions {
			all = append(all, fmt.Sprintf("%s-%d:%d-%d", topic.Name, p.Partition, p.StartOffset, p.EndOffset))
		}
	}
	if got := strings.Join(all, " "); got != want {
		t.Errorf("the plan has %s, want %s", got, want)
	}
}

func TestRestoreFromKafkasBucket(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for uploads")
	}
	bucket := kafkaBucket(t)
	before := bucket.files("*/*/0*")
	b := bucket.newBroker(nil)
	b.fromBucket(exit.Failed, "--yes", "the old cluster may still run", "--old-cluster-stopped")
	preview := b.fromBucket(exit.Failed, "--old-cluster-stopped", "nothing has changed", "--partitions cold=2,trimmed=1")
	wantParts(t, preview.out, "cold 6fhWxVBvQX214Sl6k9WQWg 0 0 642 8")
	wantOffsets(t, b.fromBucket(0, "--yes --old-cluster-stopped --json --topics cold --partitions cold=3"), "cold-0:0-642 cold-1:0-320 cold-2:0-0")
	b.start()
	bucket.compare("cold", 0, 0, 641)
	bucket.compare("cold", 1, 0, 319)
	bucket.produce("cold", "new", 642)
	b.fromBucket(exit.Failed, "--yes", "stop it first")
	bucket.newBroker(nil).fromBucket(exit.Failed, "--yes --old-cluster-stopped", "the old cluster still runs: broker 1")
	b.stop()

	// Another topic follows later.
	wantOffsets(t, b.fromBucket(0, "--yes --old-cluster-stopped --json", "the cluster has it already"), "trimmed-0:160-320")
	b.fromBucket(0, "", "nothing to restore")
	b.start()
	bucket.compare("trimmed", 0, 200, 319)
	bucket.compare("cold", 0, 0, 641)
	b.stop()
	for _, file := range before {
		_, err := os.Stat(file)
		b.must(err)
	}

	// The disks are lost again. Now the bucket knows the partition count.
	b = bucket.newBroker(nil)
	wantOffsets(t, b.fromBucket(0, "--yes --old-cluster-stopped --json --topics cold"), "cold-0:0-643 cold-1:0-320 cold-2:0-0")
	b.start()
	wantParts(t, readRange(t, "cold", 0, 641, 642, kgo.ReadCommitted())[1], "0 642", "new")
}

func TestRestoreFromBucketAfterInterruption(t *testing.T) {
	bucket := kafkaBucket(t)
	bucket.remove("cold-*/0/00000000000000000[1-5]*") // the transaction from offset 100 on is open at 160
	b := bucket.newBroker(nil)
	obstacle := filepath.Join(b.logs, "trimmed-0")
	b.must(os.MkdirAll(b.logs, 0o700))
	b.must(os.WriteFile(obstacle, nil, 0o600))
	b.fromBucket(exit.Failed, "--yes --old-cluster-stopped --partitions cold=3", "no broker starts until you repeat it")
	b.must(os.Remove(obstacle))

	settings, _, err := config.Parse(b.settings)
	b.must(err)
	early, err := broker.New(settings, broker.HostEnv(slog.New(slog.DiscardHandler)))
	b.must(err)
	wantParts(t, fmt.Sprint(early.Start(t.Context())), "restore has not finished")
	refused(t, exit.Failed, "has not finished", "restore", "--from-logs", b.file, "--yes")

	got := b.fromBucket(0, "--yes --old-cluster-stopped --json --topics trimmed", "1 transaction is aborted, from offset 100")
	wantOffsets(t, got, "cold-0:0-160 cold-1:0-320 cold-2:0-0 trimmed-0:160-320")
	b.start()
	succeedLine(t, "new\n", "produce cold --partition 0")
	if lines := readRange(t, "cold", 0, 0, 161, kgo.ReadCommitted()); len(lines) != 101 || !strings.HasSuffix(lines[100], "new") {
		t.Errorf("read_committed got %d records, want the 100 before the transaction and the new one", len(lines))
	}
}

func TestRestoreFromDamagedBucket(t *testing.T) {
	bucket := kafkaBucket(t)
	b := bucket.newBroker(nil)
	b.fromBucket(exit.Failed, "--override gracchus.remote.url=file://"+t.TempDir(), "there are no segments")
	b.fromBucket(exit.Failed, "--topics colt", `no topic "colt"`, "cold")
	b.fromBucket(exit.Failed, "--partitions colt=3", `no topic "colt"`)
	b.fromBucket(exit.Failed, "--partitions cold=1", "at least 2 partitions")
	b.fromBucket(exit.Usage, "--partitions 3", "such as orders=12")
	refused(t, exit.Usage, "only for --from-bucket", "restore", "--from-logs", "--partial")
	newStoredBroker(t, nil).fromBucket(exit.Failed, "", "name no bucket")

	b.start()
	succeedLine(t, "", "topic create trimmed")
	b.stop()
	b.fromBucket(exit.Failed, "--yes --partial --topics trimmed", "another topic with this name", "no topic can be restored")
	b.must(os.Truncate(bucket.files("cold-*/0/*0080-*.rsm-manifest")[0], 100))
	b.must(os.Truncate(bucket.files("cold-*/1/*0240-*.log")[0], 100))
	bucket.remove("cold-*/0/*0562-*.rsm-manifest")
	before := bucket.files("cold-*/*/*")
	b.fromBucket(exit.Failed, "--yes --old-cluster-stopped", "--partial", "lacks the offsets 80 to 159", "the manifest is missing", "too short")
	wantOffsets(t, b.fromBucket(0, "--yes --old-cluster-stopped --partial --json"), "cold-0:160-562 cold-1:0-240")
	b.start()
	bucket.compare("cold", 0, 160, 561)
	bucket.compare("cold", 1, 0, 239)
	b.stop()
	if !slices.Equal(before, bucket.files("cold-*/*/*")) {
		t.Error("the broker has changed the bucket")
	}
}

// encryption returns the settings for a new key pair.
func (b folderBucket) encryption() map[string]string {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	b.must(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	b.must(err)
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	b.must(err)
	const prefix = "rsm.config.encryption."
	settings := map[string]string{prefix + "enabled": "true", prefix + "key.pair.id": "one", prefix + "key.pairs": "one"}
	for kind, der := range map[string][]byte{"private": private, "public": public} {
		file := filepath.Join(b.t.TempDir(), kind+".pem")
		b.must(os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: strings.ToUpper(kind) + " KEY", Bytes: der}), 0o600))
		settings[prefix+"key.pairs.one."+kind+".key.file"] = file
	}
	return settings
}

func TestRestoreOfOwnBucket(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for uploads")
	}
	bucket := folderBucket{t, t.TempDir()}
	b := bucket.newBroker(bucket.encryption())
	b.start()
	succeedLine(t, "", "topic create t -p 2 --config remote.storage.enable=true,retention.ms=1,local.retention.ms=1")
	restoreBackup := b.backUp() // its retention would delete everything
	succeedLine(t, "", "config alter topic t --add-config retention.ms=-1")
	bucket.produce("t", "old", 0)
	poll.Until(t, "local retention", func() bool {
		_, err := os.Stat(filepath.Join(b.logs, "t-0", "00000000000000000000.log"))
		return err != nil
	})
	check := func(settings ...string) {
		t.Helper()
		wantParts(t, readRange(t, "t", 0, 0, 0, kgo.ReadCommitted())[0], "old")
		wantParts(t, succeedLine(t, "", "config describe topic t").out, append(settings, "remote.storage.enable true")...)
		b.stop()
	}
	restoreBackup()
	check("retention.ms 1")

	b.must(os.Remove(filepath.Join(b.logs, "gracchus-zookeeper.db")))
	succeed(t, "", "restore", "--from-logs", b.file, "--yes")
	b.start()
	check("retention.ms -1")

	b.must(os.RemoveAll(b.logs))
	succeed(t, "", "restore", b.file+".backup", b.file)
	b.fromBucket(0, "--yes")
	b.start()
	wantParts(t, b.pending(), "t restore-settings")
	check("retention.ms 1")

	b.must(os.RemoveAll(b.logs))
	wantParts(t, succeed(t, "", "restore", b.file+".backup", b.file).err, "--from-bucket", "continues after its records")
	b.start()
	check("retention.ms 1")

	b.must(os.RemoveAll(b.logs))
	wantOffsets(t, b.fromBucket(0, "--yes --json"), "t-0:0-1 t-1:0-0")
	b.start()
	check("retention.ms -1", "local.retention.ms 86400000")

	bucket.newBroker(nil).fromBucket(exit.Failed, "--yes --partial", "lacks the key pair", "no topic can be restored")
}

func TestRestoreFromBucketToThreeBrokers(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for uploads")
	}
	bucket := kafkaBucket(t)
	zk, err := zkserver.New(zkserver.Config{}, zkserver.NewMemStore())
	bucket.must(err)
	bucket.must(zk.Start(t.Context()))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	bucket.must(err)
	served := make(chan error, 1)
	go func() { served <- zk.Serve(l) }()
	t.Cleanup(func() {
		bucket.must(zk.Stop(context.Background()))
		<-served
	})
	var brokers []*storedBroker
	for range 3 {
		brokers = append(brokers, bucket.newBroker(map[string]string{
			"broker.id": "-1", "zookeeper.connect": l.Addr().String() + "/kafka", "min.insync.replicas": "2", "default.replication.factor": "3",
			"replica.fetch.backoff.ms": "20", "replica.fetch.wait.max.ms": "50", "controlled.shutdown.enable": "false",
		}))
	}
	advice := brokers[0].fromBucket(0, "--yes --old-cluster-stopped").err
	brokers[1].fromBucket(0, "--yes", "nothing to restore")
	for _, b := range brokers {
		b.start()
	}
	bucket.compare("cold", 1, 0, 319)
	for line := range strings.Lines(advice) {
		if command, ok := strings.CutPrefix(line, "   gracchus "); ok {
			succeedLine(t, "", command)
		}
	}
	brokers[0].stop()
	bucket.compare("cold", 0, 0, 641)
	bucket.compare("trimmed", 0, 200, 319)
	bucket.produce("cold", "new", 642)
}

// The bucket is a copy, in which the remains of a deleted topic are the newest files.
func TestRestoreOfARecreatedTopic(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for uploads")
	}
	bucket, remains := folderBucket{t, t.TempDir()}, t.TempDir()
	b := bucket.newBroker(nil)
	b.start()
	const create = "topic create t --config remote.storage.enable=true,retention.ms=-1"
	succeedLine(t, "", create)
	bucket.produce("t", "deleted", 0)
	deleted := bucket.files("t-*")[0]
	b.must(os.CopyFS(remains, os.DirFS(deleted)))
	b.stop()
	b.must(os.RemoveAll(b.logs))
	b.must(os.RemoveAll(deleted))
	b.start()
	succeedLine(t, "", create)
	bucket.produce("t", "successor", 0)
	id := strings.TrimPrefix(filepath.Base(bucket.files("t-*")[0]), "t-")
	b.stop()
	b.must(os.CopyFS(deleted, os.DirFS(remains)))
	restores := func(flags string) {
		t.Helper()
		b.fromBucket(0, flags, "the topic with id "+id+" gets this name")
		b.start()
		wantParts(t, readRange(t, "t", 0, 0, 0, kgo.ReadCommitted())[0], "successor")
		b.stop()
	}
	b.must(os.RemoveAll(b.logs))
	restores("--yes")

	b.must(os.RemoveAll(b.logs))
	bucket.remove(filepath.Base(deleted) + "/0/*.rsm-manifest")
	b.fromBucket(exit.Failed, "--yes", "do not show which topic", id, "--topics ID")
	restores("--yes --topics=" + id)
	b.fromBucket(0, "--yes", "nothing to restore")
}
