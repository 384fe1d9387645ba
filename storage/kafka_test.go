package storage

import (
	"os"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// kafkaDirs creates the directories of a Kafka broker: Kafka's own text files, and our logs
// with the same end offsets.
func kafkaDirs(t *testing.T, state string) *vfstest.Mem {
	t.Helper()
	mem := vfstest.NewMem()
	for _, dir := range []string{"d1", "d2"} {
		from := "testdata/kafka-3.9.2/" + state + "/" + dir
		s := loaded(t, mem, "/"+dir)
		// Kafka wrote the high watermarks last, so they are the end offsets.
		ends, err := parseCheckpoint([]byte(readFixture(t, from+"/"+highWatermarkFile)))
		if err != nil {
			t.Fatal(err)
		}
		for name, end := range ends {
			log := mustCreate(t, s, name)
			fill(t, log, int(end)/2)
		}
		stop(t, s)
		if err := mem.Remove("/" + dir + "/" + cleanShutdownFile); err != nil {
			t.Fatal(err)
		}
		entries, err := os.ReadDir(from)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			content := readFixture(t, from+"/"+e.Name())
			switch e.Name() {
			case "kafka_cleanshutdown":
				put(t, mem, "/"+dir+"/"+cleanShutdownFile, content)
			case "subdirectories":
				for name := range strings.Lines(content) {
					if err := mem.MkdirAll("/"+dir+"/"+strings.TrimSpace(name), 0o755); err != nil {
						t.Fatal(err)
					}
				}
			default:
				put(t, mem, "/"+dir+"/"+e.Name(), content)
			}
		}
	}
	return mem
}

func readFixture(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// A Store takes over Kafka's directories and leaves the same content.
func TestTakeOverFromKafka(t *testing.T) {
	for _, state := range []string{"clean", "killed"} {
		t.Run(state, func(t *testing.T) {
			mem := kafkaDirs(t, state)
			before := map[string]string{}
			var files []string
			for _, dir := range []string{"/d1/", "/d2/"} {
				for _, file := range append(checkpointFiles[:], metaFile) {
					files = append(files, dir+file)
					before[dir+file] = get(t, mem, dir+file)
				}
			}
			s, err := Open(Config{Storage: config.Storage{Dirs: []string{"/d1", "/d2"}}}, mem, commitlog.NewFileCache(20), nil)
			if err != nil {
				t.Fatal(err)
			}
			if m := s.Directories.Meta(); m != (Meta{BrokerID: 1, ClusterID: "k8Do4LTRRAWNP-z6Fw9KPA"}) {
				t.Errorf("the directories belong to %+v, want broker 1 of cluster k8Do4LTRRAWNP-z6Fw9KPA", m)
			}
			if err := s.Identify(1, "k8Do4LTRRAWNP-z6Fw9KPA"); err != nil {
				t.Fatal(err)
			}
			if err := load(s); err != nil {
				t.Fatal(err)
			}
			if s.Directories[0].lastStopClean != (state == "clean") || len(s.Directories[0].removals.waiting) != 1 {
				t.Errorf("clean %v, %d deleted partitions; want %v and 1", s.Directories[0].lastStopClean, len(s.Directories[0].removals.waiting), state == "clean")
			}
			starts := map[string]int64{"orders.v1-0": 37, "orders.v1-2": 51}
			n := 0
			for name, log := range s.Logs() {
				n++
				if log.StartOffset() != starts[name.String()] || log.HighWatermark() != log.EndOffset() {
					t.Errorf("%v has offsets %d to %d and high watermark %d, want start %d and the high watermark at the end", name, log.StartOffset(), log.EndOffset(), log.HighWatermark(), starts[name.String()])
				}
			}
			if n != 5 {
				t.Errorf("%d logs, want 5", n)
			}
			stop(t, s)
			for _, file := range files {
				want := before[file]
				if strings.HasSuffix(file, recoveryPointFile) {
					// Everything is synced now, and these logs end at their high watermarks.
					want = before[strings.Replace(file, recoveryPointFile, highWatermarkFile, 1)]
				}
				if got := withoutTrailer(get(t, mem, file)); sorted([]byte(got)) != sorted([]byte(want)) {
					t.Errorf("%s is\n%s, and was\n%s", file, got, want)
				}
			}
			for _, dir := range []string{"/d1/", "/d2/"} {
				if got := get(t, mem, dir+cleanShutdownFile); got != readFixture(t, "testdata/kafka-3.9.2/clean/d1/kafka_cleanshutdown") {
					t.Errorf("clean-shutdown marker %q, want Kafka's", got)
				}
			}
		})
	}
}
