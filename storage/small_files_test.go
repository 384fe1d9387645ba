package storage

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// The name is so long that a checkpoint file has several sectors.
var longTopic = strings.Repeat("t", 200)

const smallFilesLogs = 4

// smallFilesWorld is a log directory with a past: its topic has had a predecessor with the same name and higher offsets.
type smallFilesWorld struct {
	*testing.T
	disk     *vfstest.Mem
	id       protocol.TopicID
	versions map[string][]string // the contents that each small file has had
}

func smallFiles() []string {
	return append(CheckpointFiles(), doubtsFileName, metaFile, metaCopyFile, tp(longTopic, 0).String()+"/partition.metadata")
}

func newSmallFilesWorld(t *testing.T, kill bool) *smallFilesWorld {
	id, err := protocol.ParseTopicID("29XTU895SFuQWf5mmUxilg")
	must(t, err)
	w := &smallFilesWorld{T: t, disk: vfstest.NewMem(), id: id, versions: map[string][]string{}}
	s, _ := w.start(w.disk)
	w.write(s, protocol.TopicID{1}, 8, 13)
	for i := range int32(smallFilesLogs) {
		must(t, s.Delete(tp(longTopic, i)))
	}
	stop(t, s)
	s, _ = w.start(w.disk)
	w.write(s, id, 2, 1)
	w.write(s, id, 3, 3)
	if kill {
		w.disk = killed(t, s, w.disk)
	} else {
		stop(t, s)
	}
	return w
}

// write appends batches of two records to each log, deletes and compacts those below start, and remembers the small files.
func (w *smallFilesWorld) write(s *Store, id protocol.TopicID, batches int, start int64) {
	for i := range int32(smallFilesLogs) {
		log, err := s.Create(tp(longTopic, i), id, smallTopic(), true)
		must(w.T, err)
		fill(w.T, log, batches)
		log.AdvanceHighWatermark(log.EndOffset())
		must(w.T, log.Retention.AdvanceStartOffset(start))
		log.Compactor.ResetCleanedOffset(start)
		must(w.T, log.Flusher.Checkpoint())
	}
	must(w.T, s.Directories[0].checkpoints.updateAll())
	for _, file := range smallFiles() {
		// A log with the id of an earlier topic is that topic's log for all that a broker can know.
		isOtherID := id != w.id && strings.HasSuffix(file, "partition.metadata")
		if exists(w.T, w.disk, "/a/"+file) && !isOtherID {
			w.versions[file] = append(w.versions[file], get(w.T, w.disk, "/a/"+file))
		}
	}
}

// start loads a Store as broker 1, and returns it with its warnings.
func (w *smallFilesWorld) start(disk *vfstest.Mem) (*Store, *bytes.Buffer) {
	w.Helper()
	var warnings bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
	sameBoot := func(path string) (string, error) { return path, nil }
	s, err := Open(Config{Storage: config.Storage{Dirs: []string{"/a"}}, FileID: sameBoot}, disk, commitlog.NewFileCache(50), logger)
	must(w.T, err)
	if m := s.Directories.Meta(); len(w.versions) > 0 && m != (Meta{BrokerID: 1, ClusterID: "c"}) {
		w.Errorf("the directory belongs to %+v", m)
	}
	must(w.T, errors.Join(s.Identify(1, "c"), load(s)))
	return s, &warnings
}

// check starts with another content in one file. No offset may be too high, and a second start must find nothing wrong.
func (w *smallFilesWorld) check(file, content string) (reported bool) {
	w.Helper()
	disk := w.disk.Kill()
	put(w.T, disk, "/a/"+file, content)
	s, warnings := w.start(disk)
	for i := range int32(smallFilesLogs) {
		log, err := s.Create(tp(longTopic, i), w.id, smallTopic(), false)
		must(w.T, err)
		tooHigh := log.StartOffset() > 3 || log.Compactor.CleanedOffset() > 3 || log.LostBelow() > 0
		if tooHigh || log.EndOffset() != 10 || s.Doubts.Of(log.Partition()).Proven() || log.Metadata.TopicID() != w.id {
			w.Errorf("partition %d has the offsets %d to %d, is cleaned to %d, has lost below %d, and has the doubt %v",
				i, log.StartOffset(), log.EndOffset(), log.Compactor.CleanedOffset(), log.LostBelow(), s.Doubts.Of(log.Partition()))
		}
		log.Retention.RestoreStartOffset(5) // a follower whose own retention has deleted more
		if log.StartOffset() != 3 {
			w.Errorf("partition %d starts at %d after a follower's fetch, want 3", i, log.StartOffset())
		}
	}
	stop(w.T, s)
	s, later := w.start(disk)
	stop(w.T, s)
	if strings.Contains(later.String(), "damaged") {
		w.Errorf("the second start warns: %s", later)
	}
	if w.Failed() {
		w.Fatalf("%s had %q", file, content)
	}
	return strings.Contains(warnings.String(), "file=/a/"+file)
}

func flipped(content string, bit int) string {
	data := []byte(content)
	data[bit/8] ^= 1 << (bit % 8)
	return string(data)
}

func TestDamageOfAnySmallFileIsHarmless(t *testing.T) {
	const sector = 512
	for _, kill := range []bool{false, true} {
		for _, file := range smallFiles() {
			t.Run(fmt.Sprintf("kill=%v/%s", kill, strings.TrimPrefix(file, longTopic)), func(t *testing.T) {
				w := newSmallFilesWorld(t, kill)
				intact := get(t, w.disk, "/a/"+file)
				if w.check(file, intact) {
					t.Error("the intact file is reported")
				}
				for _, older := range w.versions[file] {
					w.check(file, older)
				}
				// Base64 has bits that mean nothing.
				mayPass := strings.HasSuffix(file, "partition.metadata")
				var forms []string
				for at := 0; at < len(intact); at += sector {
					end := min(at+sector, len(intact))
					forms = append(forms, intact[:at]+strings.Repeat("\x00", end-at)+intact[end:])
				}
				rng := rand.New(rand.NewPCG(1, 2))
				for flips := 0; flips < 24; {
					bit := rng.IntN(8 * len(intact))
					if !strings.HasPrefix(intact[bit/8:], "ttt") { // most bytes are those of the topic's name
						forms = append(forms, flipped(intact, bit))
						flips++
					}
				}
				for _, form := range forms {
					if reported := w.check(file, form); !reported && !mayPass {
						t.Errorf("%q is not reported", form)
					}
				}
			})
		}
	}
}

func TestNoFlipInACheckpointPasses(t *testing.T) {
	// With a serial below 1<<31, the trailer begins with a space. One flip makes that a digit of the offset.
	serials := checkpointSerials{1, 2, 3, 1 << 31}
	file := string(serials.seal([]byte("0\n2\nt 0 17\nt 1 42\n")))
	want := map[protocol.TopicPartition]int64{tp("t", 0): 17, tp("t", 1): 42}
	if got, err := checkAndParseCheckpoint([]byte(file)); err != nil || got.serials != serials || !maps.Equal(got.offsets, want) {
		t.Fatalf("got %+v, error %v", got, err)
	}
	if got, err := parseCheckpoint([]byte(file)); err != nil || !maps.Equal(got, want) {
		t.Fatalf("a reader that knows no trailer gets %v, error %v", got, err)
	}
	for bit := range 8 * len(file) {
		if _, err := checkAndParseCheckpoint([]byte(flipped(file, bit))); !errors.Is(err, errChecksum) {
			t.Errorf("bit %d: error %v, want errChecksum", bit, err)
		}
	}
}

func TestFlipInAnEmptyCheckpointKeepsTheDirectoryOnline(t *testing.T) {
	const empty = "0\n0\n"
	for bit := range 8 * len(empty) {
		mem := vfstest.NewMem()
		put(t, mem, "/a/"+logStartFile, flipped(empty, bit))
		stop(t, loaded(t, mem, "/a"))
		if got := get(t, mem, "/a/"+logStartFile); got != empty {
			t.Errorf("bit %d: the file has %q afterwards", bit, got)
		}
	}
}

func TestMetaPropertiesWithSomeZerosIsRestored(t *testing.T) {
	w := newSmallFilesWorld(t, false)
	intact := get(t, w.disk, "/a/"+metaFile)
	for at := 1; at < len(intact); at += 7 {
		zeros := strings.Repeat("\x00", len(intact))
		for _, form := range []string{zeros[:at] + intact[at:], intact[:at] + zeros[at:]} {
			if !w.check(metaFile, form) {
				t.Errorf("%q is not reported", form)
			}
		}
	}
}

func TestCopyOfMetaPropertiesLetsNoForeignDiskIn(t *testing.T) {
	for name, c := range map[string]struct {
		edit    func(string) string
		broker  int32
		refused bool
	}{
		"an edit of one bit":      {func(s string) string { return strings.Replace(s, "id=1", "id=3", 1) }, 3, false},
		"a larger edit":           {func(s string) string { return strings.Replace(s, "id=1", "id=2", 1) }, 2, false},
		"an edit for another one": {func(s string) string { return strings.Replace(s, "id=1", "id=2", 1) }, 1, true},
		"another broker":          {func(s string) string { return s }, 3, true},
		"another broker's zeros":  {func(s string) string { return strings.Repeat("\x00", len(s)) }, 3, true},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfstest.NewMem()
			stop(t, loaded(t, mem, "/a"))
			put(t, mem, "/a/"+metaFile, c.edit(get(t, mem, "/a/"+metaFile)))
			s := mustOpen(t, mem, "/a")
			err := s.Identify(c.broker, "c")
			stop(t, s)
			if refused := err != nil; refused != c.refused {
				t.Fatalf("error %v, want one: %v", err, c.refused)
			}
			if m, err := ReadMeta(mem, "/a"); !c.refused && m.BrokerID != c.broker {
				t.Errorf("the directory belongs to %+v afterwards, error %v", m, err)
			}
		})
	}
}

func TestEachFlipInATopicIDIsRepaired(t *testing.T) {
	w := newSmallFilesWorld(t, false)
	file := tp(longTopic, 0).String() + "/partition.metadata"
	intact := get(t, w.disk, "/a/"+file)
	for bit := 8 * (len(intact) - 22); bit < 8*(len(intact)-1); bit++ {
		if !w.check(file, flipped(intact, bit)) {
			t.Errorf("%q is not reported", flipped(intact, bit))
		}
	}
	s, _ := w.start(w.disk)
	defer stop(t, s)
	other := w.id
	other[0] ^= 0x81
	if _, err := s.Create(tp(longTopic, 0), other, smallTopic(), false); !errors.Is(err, kerr.InconsistentTopicID) {
		t.Errorf("an id that differs in two characters: error %v, want InconsistentTopicID", err)
	}
}

// withoutTrailer returns a checkpoint file as Kafka writes it.
func withoutTrailer(file string) string {
	if !hasTrailer([]byte(file)) {
		return file
	}
	return strings.TrimRight(file, " \t\n") + "\n"
}
