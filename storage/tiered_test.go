package storage

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// tieredTopic keeps nothing on the disk that is uploaded.
func tieredTopic() *config.Topic {
	cfg := *smallTopic()
	cfg.Delete, cfg.RemoteStorage, cfg.LocalRetentionMS, cfg.LocalRetentionBytes = true, true, -1, 0
	return &cfg
}

// loadedTiered loads /logs. The named topics are tiered.
func loadedTiered(t *testing.T, fsys vfs.FS, topics ...string) *Store {
	t.Helper()
	s := mustOpen(t, fsys, "/logs")
	err := errors.Join(s.Identify(1, "c"), s.Load(t.Context(), func(topic string) *config.Topic {
		if slices.Contains(topics, topic) {
			return tieredTopic()
		}
		return smallTopic()
	}))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// kafkaTiered returns all that Kafka 3.9.2 wrote with tiered storage, and a disk with its log directory.
func kafkaTiered(t *testing.T) (fs.FS, *vfstest.Mem) {
	t.Helper()
	archive, err := zip.OpenReader("remote/testdata/kafka-3.9.2.zip")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { archive.Close() })
	mem := vfstest.NewMem()
	err = fs.WalkDir(archive, "logs", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.Name() == metaFile {
			return err
		}
		if e.IsDir() {
			return mem.MkdirAll(path, 0o755)
		}
		data, err := fs.ReadFile(archive, path)
		return errors.Join(err, vfs.WriteFile(mem, path, data, false))
	})
	if err != nil {
		t.Fatal(err)
	}
	return archive, mem
}

// The logs keep the offsets that Kafka listed, also if a file is lost, and then if the topics lose their setting.
func TestKafkasTieredLogs(t *testing.T) {
	want := map[protocol.TopicPartition][3]int64{tp("cold", 0): {0, 562, 722}, tp("cold", 1): {0, 240, 400}, tp("trimmed", 0): {200, 240, 400}}
	for _, lost := range []string{"nothing", ".kafka_cleanshutdown", logStartFile} {
		_, mem := kafkaTiered(t)
		before, err := ReadSavedOffsets(mem, "/logs")
		if err := errors.Join(err, mem.RemoveAll("/logs/"+lost)); err != nil {
			t.Fatal(err)
		}
		for _, tiered := range [][]string{{"cold", "trimmed"}, nil} {
			s := loadedTiered(t, mem, tiered...)
			for name, offsets := range want {
				log, _ := s.Log(name)
				if got := [3]int64{log.StartOffset(), log.LocalStartOffset(), log.EndOffset()}; got != offsets || log.Tier.LacksEpochs() {
					t.Errorf("%s lost, tiered %v: %v has offsets %v and %+v, want %v", lost, tiered, name, got, log.Tier.Lineage(), offsets)
				}
			}
			stop(t, s)
			if after, err := ReadSavedOffsets(mem, "/logs"); !maps.Equal(after.LogStarts, before.LogStarts) {
				t.Errorf("%s lost, tiered %v: saved start offsets %v, error %v; want %v", lost, tiered, after.LogStarts, err, before.LogStarts)
			}
		}
	}
}

func TestSealedFilesAreKafkasObjects(t *testing.T) {
	archive, mem := kafkaTiered(t)
	s := loadedTiered(t, mem, "cold")
	defer stop(t, s)
	log, _ := s.Log(tp("cold", 1))
	f, err := log.Tier.Open(0)
	if f == nil {
		t.Fatalf("no segment, error %v", err)
	}
	defer f.Release()
	batches, err := io.ReadAll(f.Log)
	if err != nil {
		t.Fatal(err)
	}
	for suffix, got := range map[string][]byte{"log": batches, "indexes": slices.Concat(f.OffsetIndex, f.TimeIndex, f.Snapshot, f.Epochs, f.TxnIndex)} {
		want, err := fs.ReadFile(archive, "bucket/tiered/cold-6fhWxVBvQX214Sl6k9WQWg/1/00000000000000000240-4XhEzoGRTremZf4Yxw3e8w."+suffix)
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: our %d bytes differ from Kafka's %d, error %v", suffix, len(got), len(want), err)
		}
	}
}

// Until tiering is switched on, only the first segment shows where the log starts.
func TestCrashAfterTieringIsSwitchedOn(t *testing.T) {
	mem := vfstest.NewMem()
	s := loadedTiered(t, mem)
	defer stop(t, s)
	log := mustCreate(t, s, tp("t", 0))
	retain := func() {
		t.Helper()
		if n, err := log.Retention.DeleteExpired(time.Now()); n == 0 {
			t.Fatalf("no segment was deleted, error %v", err)
		}
	}
	for log.SegmentCount() < 4 {
		fill(t, log, 1)
	}
	start, end := log.Sealed()[1].BaseOffset, log.AdvanceHighWatermark(log.EndOffset())
	if err := log.Retention.AdvanceStartOffset(start); err != nil {
		t.Fatal(err)
	}
	retain()
	if err := errors.Join(log.Flusher.Sync(end), mem.SyncDir("/logs"), mem.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	check := func(local int64) {
		t.Helper()
		for seed := range uint64(10) {
			again := loadedTiered(t, mem.Crash(rand.New(rand.NewPCG(seed, 0))), "t")
			if log, _ := again.Log(tp("t", 0)); log.StartOffset() != start || log.LocalStartOffset() != local {
				t.Errorf("start %d, local start %d; want %d and %d", log.StartOffset(), log.LocalStartOffset(), start, local)
			}
			stop(t, again)
		}
	}
	s.SetTopicConfig("t", tieredTopic())
	check(start)
	log.Tier.SetUploaded(end-1, 0)
	retain()
	check(end)
}
