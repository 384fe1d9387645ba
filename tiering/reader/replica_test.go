package reader

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/internal/testkit/seeds"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
	"github.com/gracchus-mq/gracchus/tiering/reader/readertest"
)

// replicas opens the logs in /logs. All topics are tiered.
func (w *world) replicas(fsys vfs.FS, segmentBytes int) *replica.Replicas {
	settings, _, err := config.Parse(map[string]string{"zookeeper.connect": "embedded"})
	w.must(err)
	topic := settings.Topic(readertest.Topic(segmentBytes))
	logs, err := storage.Open(storage.Config{Storage: config.Storage{Dirs: []string{"/logs"}}}, fsys, commitlog.NewFileCache(100), nil)
	w.must(err)
	w.Cleanup(func() { logs.Stop(context.Background()) })
	w.must(errors.Join(logs.Identify(1, "MgxWYENXQVa3dYP7M-s8rQ"), logs.Load(w.Context(), func(string) *config.Topic { return topic })))
	replicas, err := replica.New(replica.Config{BrokerID: 1, RemoteReader: w.reader,
		TopicConfig: func(context.Context, string) (*config.Topic, error) { return topic, nil }}, logs, cluster.NewView())
	w.must(err)
	return replicas
}

func (w *world) lead(replicas *replica.Replicas, id remote.Partition, epoch int32) (*replica.Partition, *commitlog.Log) {
	errs, err := replicas.Roles.Apply(w.Context(), 1, []replica.RoleChange{{Partition: id.TopicPartition, TopicID: id.TopicID,
		Leader: 1, LeaderEpoch: epoch, PartitionEpoch: epoch, Replicas: []int32{1}, ISR: []int32{1}, IsNew: true}})
	w.must(errors.Join(append(errs, err)...))
	p, err := replicas.Partition(id.TopicPartition)
	w.must(err)
	log, err := p.Log()
	w.must(err)
	return p, log
}

// fetch returns the records that a consumer gets from one offset to below another, one in each line.
func (w *world) fetch(p *replica.Partition, offset, end int64, maxBytes int32, committed bool) string {
	var lines strings.Builder
	for began := time.Now(); offset < end; {
		read, err := p.Read(replica.ReadRequest{Offset: offset, MaxBytes: maxBytes, MinOne: true, ReadCommitted: committed,
			ReplicaID: replica.Consumer, CurrentLeaderEpoch: replica.NoEpoch, LastFetchedEpoch: replica.NoEpoch})
		w.must(err)
		if read.Pending != nil {
			if time.Sleep(delay); time.Since(began) > 10*time.Minute {
				w.Fatalf("offset %d does not come: %v", offset, read.Pending.Err)
			}
			continue
		}
		data, err := read.Range.AppendTo(nil)
		read.Range.Release()
		if w.must(err); len(data) == 0 {
			break
		}
		if len(data) > max(int(maxBytes), record.Batch(data).Size()) {
			w.Fatalf("a read of %d bytes has returned %d", maxBytes, len(data))
		}
		for b, rest, err := record.Next(data); err == nil; b, rest, err = record.Next(rest) {
			aborted := slices.ContainsFunc(read.Aborted, func(t commitlog.AbortedTxn) bool {
				return t.ProducerID == b.ProducerID() && t.FirstOffset <= b.BaseOffset() && b.BaseOffset() <= t.LastOffset
			})
			for r, err := range b.Records(mib) {
				if w.must(err); !aborted && !b.IsControl() && b.Offset(r) >= offset && b.Offset(r) < end {
					fmt.Fprintf(&lines, "%d\t%d\t%d\t%s\n", p.TopicPartition().Partition, b.Offset(r), b.Timestamp(r), r.Value)
				}
			}
			offset = b.NextOffset()
		}
	}
	return lines.String()
}

func (w *world) search(p *replica.Partition, timestamp int64) replica.ListedOffset {
	for range 100 {
		found, err := p.SearchOffsets(w.Context(), replica.ListOffsetsRequest{Timestamp: timestamp, CurrentLeaderEpoch: replica.NoEpoch, Client: true})
		if !errors.Is(err, kerr.ReplicaNotAvailable) {
			w.must(err)
			return found
		}
		time.Sleep(delay)
	}
	w.Fatal("the search keeps failing")
	return notFound
}

// eachKafkaFile visits the files in a folder of the data that Kafka has written.
func eachKafkaFile(t testing.TB, folder string, visit func(name string, data []byte)) {
	archive, err := zip.OpenReader("../../storage/remote/testdata/kafka-3.9.2.zip")
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	for _, f := range archive.File {
		if name, ok := strings.CutPrefix(f.Name, folder+"/"); ok && !f.FileInfo().IsDir() {
			data, err := fs.ReadFile(archive, f.Name)
			if err != nil {
				t.Fatal(err)
			}
			visit(name, data)
		}
	}
}

// takeOverKafka loads Kafka's objects, metadata and logs, and returns the partitions by their names.
func (w *world) takeOverKafka() map[string]*replica.Partition {
	eachKafkaFile(w, "bucket", func(name string, data []byte) { w.must(w.Bucket.Put(w.Context(), name, bytes.NewReader(data), -1)) })
	fsys, uploaded := vfstest.NewMem(), map[remote.Partition]int64{}
	eachKafkaFile(w, "logs", func(name string, data []byte) {
		if !strings.HasPrefix(name, "__") {
			w.must(fsys.MkdirAll(filepath.Dir("/logs/"+name), 0o755))
			w.must(vfs.WriteFileAtomic(fsys, "/logs/"+name, data))
		}
		if !strings.HasPrefix(name, remoteconfig.MetadataTopicName) || !strings.HasSuffix(name, ".log") {
			return
		}
		for b, rest, err := record.Next(data); err == nil; b, rest, err = record.Next(rest) {
			for r := range b.Records(mib) {
				decoded, err := remote.Decode(r.Value)
				w.must(err)
				w.TableOf(*decoded.Partition).Apply(decoded)
				uploaded[*decoded.Partition] = max(uploaded[*decoded.Partition], decoded.End)
			}
		}
	})
	replicas, partitions := w.replicas(fsys, 10000), map[string]*replica.Partition{}
	for id, offset := range uploaded {
		p, log := w.lead(replicas, id, 0)
		log.Tier.SetUploaded(offset, 0)
		partitions[id.TopicPartition.String()] = p
	}
	return partitions
}

func TestAnswersAreKafkas(t *testing.T) {
	bubble(t, remoteconfig.Objects{KeyPrefix: "tiered/"}, 0, func(w *world) {
		partitions, expected := w.takeOverKafka(), map[string]string{}
		eachKafkaFile(w, "expected", func(name string, data []byte) { expected[name] = string(data) })
		for isolation, committed := range map[string]bool{"read_committed": true, "read_uncommitted": false} {
			all := func(name string, start int64) string { return w.fetch(partitions[name], start, 1000, 3000, committed) }
			for topic, got := range map[string]string{"cold": all("cold-0", 0) + all("cold-1", 0), "trimmed": all("trimmed-0", 200)} {
				if want := expected[topic+"."+isolation+".tsv"]; got != want || want == "" {
					w.Errorf("%s, %s: our %d bytes differ from Kafka's %d", topic, isolation, len(got), len(want))
				}
			}
		}
		for _, line := range slices.Collect(strings.Lines(expected["list-offsets.tsv"]))[1:] {
			var topic, partition string
			var timestamp, offset int64
			var epoch int32
			_, err := fmt.Sscan(line, &topic, &partition, &timestamp, &offset, &epoch)
			w.must(err)
			if got := w.search(partitions[topic+"-"+partition], timestamp); got.Offset != offset || got.LeaderEpoch != epoch {
				w.Errorf("%+v, but Kafka has %s", got, line)
			}
		}
	})
}

// randomBatch returns records or a marker. open has the producers with an open transaction.
func randomBatch(random *rand.Rand, offset int64, open map[int64]bool) record.Batch {
	producer, timestamp := random.Int64N(4), 10*offset+random.Int64N(300)
	if open[producer] && random.Int64N(2+producer*producer) == 0 {
		delete(open, producer)
		return record.EndTxnMarker(producer, 0, 0, random.IntN(2) == 0, timestamp)
	}
	b := record.NewBuilder()
	if producer > 0 {
		open[producer] = true
		b.SetProducer(producer, 0, int32(offset)).SetTransactional(true)
	}
	for range 1 + random.IntN(4) {
		b.Append(timestamp+random.Int64N(30), nil, bytes.Repeat([]byte{byte(offset)}, random.IntN(1<<random.IntN(15))))
	}
	batch, _ := b.Build()
	return batch
}

// TestTieredLogReadsLikeALocalOne writes two equal logs with holes, epochs and transactions, and offloads one.
func TestTieredLogReadsLikeALocalOne(t *testing.T) {
	first, n := seeds.Walk(t, 0, uint64(max(6/race.Every(t), 2)))
	for seed := first; seed < first+n; seed++ {
		random := rand.New(rand.NewPCG(seed, 0))
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble(t, remoteconfig.Objects{Compress: seed%2 == 1, ChunkBytes: 50_000}, mib, func(w *world) { w.walk(random, 70*kib<<(seed%3)) })
		})
	}
}

func (w *world) walk(random *rand.Rand, segmentBytes int) {
	replicas := w.replicas(vfstest.NewMem(), segmentBytes)
	var requests atomic.Int64
	w.Bucket.Set(delay, func(_ string, content []byte) ([]byte, error) {
		if requests.Add(1)%13 == 0 {
			return nil, errors.New("slow down")
		}
		return content, nil
	})
	next, open := int64(0), map[int64]bool{}
	for epoch := range int32(6) {
		tiered, tieredLog := w.lead(replicas, remote.Partition{TopicPartition: protocol.TopicPartition{Topic: "tiered"}, TopicID: protocol.TopicID{1}}, epoch)
		local, localLog := w.lead(replicas, remote.Partition{TopicPartition: protocol.TopicPartition{Topic: "local"}, TopicID: protocol.TopicID{2}}, epoch)
		for i := range 100 {
			if i > 0 && random.IntN(4) == 0 {
				next += random.Int64N(10)
			}
			b := randomBatch(random, next, open)
			b.SetBaseOffset(next)
			b.SetLeaderEpoch(epoch)
			next = b.NextOffset()
			for _, log := range []*commitlog.Log{tieredLog, localLog} {
				_, err := log.AppendAsFollower(b, epoch)
				w.must(err)
				log.AdvanceHighWatermark(next)
			}
		}
		w.Offload(w, tiered.TopicPartition(), tieredLog)
		start := localLog.StartOffset() + random.Int64N(20)
		w.must(errors.Join(tieredLog.Retention.AdvanceStartOffset(start), localLog.Retention.AdvanceStartOffset(start)))
		for range 20 {
			offset, maxBytes, committed := start+random.Int64N(next-start), random.Int32N(1<<random.IntN(20)), random.IntN(2) == 0
			end := offset + random.Int64N(300)
			if w.fetch(tiered, offset, end, maxBytes, committed) != w.fetch(local, offset, end, maxBytes, committed) {
				w.Fatalf("the records from %d to %d differ (%d bytes, committed %v)", offset, end, maxBytes, committed)
			}
			timestamp := random.Int64N(11 * next)
			if got, want := w.search(tiered, timestamp), w.search(local, timestamp); got != want {
				w.Fatalf("timestamp %d is at %+v, want %+v", timestamp, got, want)
			}
		}
	}
	if requests.Load() == 0 {
		w.Error("nothing was read from the store")
	}
}

// transactions offloads a log in which producer 7 commits offset 0 and aborts offset 2. Twenty segments follow.
func (w *world) transactions() replica.TieredLog {
	p, log := w.lead(w.replicas(vfstest.NewMem(), 400), remote.Partition{TopicPartition: protocol.TopicPartition{Topic: "t"}, TopicID: protocol.TopicID{1}}, 0)
	for offset := range int64(105) {
		builder := record.NewBuilder()
		if offset < 4 {
			builder.SetProducer(7, 0, int32(offset/2)).SetTransactional(true)
		}
		builder.Append(1, nil, nil)
		b, _ := builder.Build()
		if offset == 1 || offset == 3 {
			b = record.EndTxnMarker(7, 0, 0, offset == 1, 1)
		}
		b.SetBaseOffset(offset)
		b.SetLeaderEpoch(0)
		_, err := log.AppendAsFollower(b, 0)
		w.must(err)
	}
	log.AdvanceHighWatermark(log.EndOffset())
	w.Offload(w, p.TopicPartition(), log)
	return p.Tiered(log)
}

var firstTransactions = replica.RemoteRead{UpTo: 4, MaxBytes: mib, ReadCommitted: true}

func TestSnapshotEndsTheSearchForMarkers(t *testing.T) {
	bubble(t, plain, 0, func(w *world) {
		read, err := w.transactions().ReadAndWait(w.Context(), firstTransactions)
		read.Range.Release()
		// The manifest, the batches, the transaction index and the snapshot.
		if n := w.Bucket.Requests.Load(); err != nil || len(read.Aborted) != 1 || n != 4 {
			w.Errorf("%d requests have found %v: %v", n, read.Aborted, err)
		}
	})
}

func TestDamagedTransactionIndexIsNoticed(t *testing.T) {
	bubble(t, plain, 0, func(w *world) {
		log := w.transactions()
		const entryBytes, usedBytes = 34, 26
		for bit := range 8 * usedBytes {
			w.Bucket.Set(0, change(".indexes", func(b []byte) []byte { return flip(len(b)-entryBytes+bit/8, 1<<(bit%8))(b) }))
			if read, err := log.ReadAndWait(w.Context(), firstTransactions); !errors.Is(err, kerr.ReplicaNotAvailable) {
				w.Fatalf("with a wrong bit in byte %d, the read has %v: %v", bit/8, read.Aborted, err)
			}
			time.Sleep(maxPause)
		}
	})
}
