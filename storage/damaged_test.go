package storage

import (
	"errors"
	"testing"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// damagedForms returns what a power failure can leave of a small file: nothing, zeros, or a
// part.
func damagedForms(content string) map[string]string {
	return map[string]string{"empty": "", "zeros": string(make([]byte, len(content))), "a part": content[:len(content)-3]}
}

// A partition whose topic id is lost is served like all others. The controller's request
// restores the id.
func TestDamagedTopicID(t *testing.T) {
	id, err := protocol.ParseTopicID("29XTU895SFuQWf5mmUxilg")
	if err != nil {
		t.Fatal(err)
	}
	for form, content := range damagedForms("version: 0\ntopic_id: 29XTU895SFuQWf5mmUxilg") {
		for _, killed := range []bool{false, true} {
			mem := vfstest.NewMem()
			s := loaded(t, mem, "/a")
			for i := range int32(2) {
				log, err := s.Create(tp("t", i), id, smallTopic(), true)
				if err != nil {
					t.Fatal(err)
				}
				fill(t, log, 2)
			}
			if killed {
				mem = mem.Kill()
			}
			stop(t, s)
			put(t, mem, "/a/t-0/partition.metadata", content)
			s = loaded(t, mem, "/a")
			for i, want := range []protocol.TopicID{{}, id} {
				log, ok := s.Log(tp("t", int32(i)))
				if !ok || log.EndOffset() != 4 || log.Metadata.TopicID() != want {
					t.Fatalf("%s: partition %d exists %v, want it with all records and topic id %v", form, i, ok, want)
				}
			}
			log, err := s.Create(tp("t", 0), id, smallTopic(), false)
			if err != nil || log.Metadata.TopicID() != id {
				t.Errorf("%s: creation with the right topic id: error %v", form, err)
			}
			stop(t, s)
			if got := get(t, mem, "/a/t-0/partition.metadata"); got != "version: 0\ntopic_id: 29XTU895SFuQWf5mmUxilg" {
				t.Errorf("%s: the file has %q, want the topic id", form, got)
			}
		}
	}
}

// A damaged checkpoint of Kafka loses only its own entries. The directory is in service, its logs are
// intact, and the file is written again.
func TestDamagedCheckpoints(t *testing.T) {
	for kind := range checkpointKinds {
		mem := vfstest.NewMem()
		s := loaded(t, mem, "/a")
		for i := range int32(3) {
			log := mustCreate(t, s, tp("t", i))
			fill(t, log, 5)
			log.AdvanceHighWatermark(10)
			if err := log.Retention.AdvanceStartOffset(3); err != nil {
				t.Fatal(err)
			}
			log.Compactor.ResetCleanedOffset(5)
		}
		stop(t, s)
		file := "/a/" + checkpointFiles[kind]
		want := withoutTrailer(get(t, mem, file))
		for form, content := range damagedForms(want) {
			after := mem.Kill()
			put(t, after, file, content)
			s, err := openDirs(after, "/a")
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(s.Identify(1, "c"), s.Load(t.Context(), func(string) *config.Topic { return smallTopic() })); err != nil {
				t.Errorf("%s, %s: %v", checkpointFiles[kind], form, err)
			}
			for i := range int32(3) {
				log, ok := s.Log(tp("t", i))
				if !ok || log.EndOffset() != 10 {
					t.Fatalf("%s, %s: partition %d does not exist or lacks records", checkpointFiles[kind], form, i)
				}
				if kind == logStarts && form == "a part" && i < 2 && log.StartOffset() != 3 {
					t.Errorf("%s, %s: partition %d starts at %d, want 3", checkpointFiles[kind], form, i, log.StartOffset())
				}
			}
			stop(t, s)
			if got, err := parseCheckpoint([]byte(get(t, after, file))); err != nil {
				t.Errorf("%s, %s: it is %v, %v afterwards", checkpointFiles[kind], form, got, err)
			}
		}
	}
}

// meta.properties only says whose the directory is, so a damaged one can be written again.
func TestDamagedMetaProperties(t *testing.T) {
	for form, content := range map[string]string{"empty": "", "zeros": string(make([]byte, 80))} {
		mem := vfstest.NewMem()
		s := loaded(t, mem, "/a")
		fill(t, mustCreate(t, s, tp("t", 0)), 2)
		stop(t, s)
		put(t, mem, "/a/"+metaFile, content)
		s = loaded(t, mem, "/a")
		if log, ok := s.Log(tp("t", 0)); !ok || log.EndOffset() != 4 {
			t.Errorf("%s: the log does not exist or lacks records", form)
		}
		stop(t, s)
		if m, err := parseMeta([]byte(get(t, mem, "/a/"+metaFile))); err != nil || m.BrokerID < 0 || m.ClusterID == "" {
			t.Errorf("%s: after the start meta.properties has %+v, error %v; want broker id and cluster id", form, m, err)
		}
	}
}
