package cluster

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// A reader is the only member of a group or a queue. Unlike the members of programs_test.go, it is written like a simple
// application: it commits automatically, and has the defaults of its library. It reports values, because offsets say
// nothing if they are used twice.
type reader struct {
	group  string
	client string // a key of programOfClient
	topics []string
	quick  bool // it has read_committed, a short session and short backoffs in place of the defaults

	got    []string // in the order of arrival
	has    map[string]bool
	closed bool
}

func (r *reader) isQueue() bool { return strings.HasSuffix(r.client, "-queue") }

// programOfClient names the program that runs each client. The clients with a version get old message formats.
var programOfClient = map[string]string{
	"java": "java", "java-queue": "java",
	"librdkafka": "python",
	"franz":      "go", "franz-queue": "go", "sarama": "go", "sarama-0.10": "go", "kcat": "go", "kcat-0.9": "go", "kafka-go": "go",
}

// readers runs readers in three programs, which get these commands:
//
//	start GROUP CLIENT TOPIC,TOPIC QUICK
//	stop GROUP
//
// The programs append these events to one journal:
//
//	GROUP got VALUE
//	GROUP closed
//	GROUP failed ERROR
type readers struct {
	t        *testing.T
	admin    *kgo.Client
	all      []*reader
	programs map[string]readerProgram
	journal  *bufio.Reader
	partial  string // the beginning of the journal's next line
}

type readerProgram struct {
	*harness.Process
	commands *os.File
}

func startReaders(t *testing.T, addrs []string) *readers {
	t.Helper()
	journal, err := os.Create(filepath.Join(t.TempDir(), "journal"))
	require(t, "create the journal", err)
	t.Cleanup(func() { journal.Close() })
	self, err := os.Executable()
	require(t, "find the test program", err)
	inGo := exec.Command(self)
	inGo.Env = append(os.Environ(), goReadersProgram+"="+harness.Fetch(t, "kcat"))
	commands := map[string]*exec.Cmd{
		"java":   java(t, "clients-4", "Readers"),
		"python": exec.Command(harness.Fetch(t, "python"), "../clients/readers.py"),
		"go":     inGo,
	}
	rs := &readers{t: t, admin: client(t, addrs), programs: map[string]readerProgram{}, journal: bufio.NewReader(journal)}
	for name, cmd := range commands {
		cmd.Args = append(cmd.Args, strings.Join(addrs, ","), journal.Name())
		process, input := startWithInput(t, "the readers in "+name, cmd)
		rs.programs[name] = readerProgram{Process: process, commands: input}
	}
	return rs
}

// add creates the group of a reader at offset 0. By default, most clients would begin at the end.
func (rs *readers) add(r *reader, partitions int32) {
	rs.t.Helper()
	r.has = map[string]bool{}
	rs.all = append(rs.all, r)
	upTo(time.Minute).UntilNil(rs.t, r.group+" begins at offset 0", func() error {
		if r.isQueue() {
			return rs.rewindQueue(r, partitions)
		}
		var offsets kadm.Offsets
		for _, topic := range r.topics {
			for p := range partitions {
				offsets.AddOffset(topic, p, 0, -1)
			}
		}
		return kadm.NewClient(rs.admin).CommitAllOffsets(within(rs.t, time.Minute), r.group, offsets)
	})
}

func (rs *readers) rewindQueue(r *reader, partitions int32) error {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: r.group}
	for _, topic := range r.topics {
		asked := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic}
		for p := range partitions {
			asked.Partitions = append(asked.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: p})
		}
		req.Topics = append(req.Topics, asked)
	}
	resp, err := req.RequestWith(within(rs.t, time.Minute), rs.admin)
	if err != nil {
		return err
	}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode != 0 {
				return kerr.ErrorForCode(p.ErrorCode)
			}
		}
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// storedOffset returns where the group would continue in partition 0 of its first topic, or -1.
func (rs *readers) storedOffset(r *reader) int64 {
	ctx := within(rs.t, time.Minute)
	if !r.isQueue() {
		offsets, _ := kadm.NewClient(rs.admin).FetchOffsets(ctx, r.group) // there are none after an error
		if o, found := offsets.Lookup(r.topics[0], 0); found {
			return o.At
		}
		return -1
	}
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
		GroupID: r.group, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: r.topics[0], Partitions: []int32{0}}},
	}}}
	resp, err := req.RequestWith(ctx, rs.admin)
	if err != nil || len(resp.Groups[0].Topics) == 0 {
		return -1
	}
	return resp.Groups[0].Topics[0].Partitions[0].StartOffset
}

func (rs *readers) tell(r *reader, words ...any) {
	rs.t.Helper()
	_, err := fmt.Fprintln(rs.programs[programOfClient[r.client]].commands, words...)
	require(rs.t, "send a command for "+r.group, err)
}

// start does not wait for the readers.
func (rs *readers) start(some ...*reader) {
	rs.t.Helper()
	for _, r := range some {
		r.closed = false
		rs.tell(r, "start", r.group, r.client, strings.Join(r.topics, ","), r.quick)
	}
}

// stop waits until the readers have left their groups.
func (rs *readers) stop(some ...*reader) {
	rs.t.Helper()
	for _, r := range some {
		rs.tell(r, "stop", r.group)
	}
	rs.await("are closed", some, func(r *reader) bool { return r.closed })
}

// pause keeps all readers away from the brokers until resume.
func (rs *readers) pause() {
	for _, p := range rs.programs {
		p.Pause()
	}
}

func (rs *readers) resume() {
	for _, p := range rs.programs {
		p.Resume()
	}
}

// readerPatience is longer than the default timeout of a session, for which a new member may have to wait.
const readerPatience = 90 * time.Second

// await waits until a condition has held for each of some readers.
func (rs *readers) await(what string, some []*reader, holds func(*reader) bool) {
	rs.t.Helper()
	left := slices.Clone(some)
	upTo(readerPatience).UntilNil(rs.t, "the readers "+what, func() error {
		rs.readJournal()
		left = slices.DeleteFunc(left, holds)
		if len(left) == 0 {
			return nil
		}
		var states []string
		for _, r := range left {
			states = append(states, fmt.Sprintf("%s has %d records, the last are %v", r.group, len(r.got), r.got[max(0, len(r.got)-3):]))
		}
		return fmt.Errorf("\n%s", strings.Join(states, "\n"))
	})
}

// readJournal takes the new events.
func (rs *readers) readJournal() {
	rs.t.Helper()
	for {
		text, err := rs.journal.ReadString('\n')
		rs.partial += text
		if err == io.EOF {
			return
		}
		require(rs.t, "read the journal", err)
		words := strings.Fields(rs.partial)
		r := rs.all[slices.IndexFunc(rs.all, func(r *reader) bool { return r.group == words[0] })]
		switch words[1] {
		case "got":
			r.got = append(r.got, words[2])
			r.has[words[2]] = true
		case "closed":
			r.closed = true
		default:
			rs.t.Fatal(rs.partial)
		}
		rs.partial = ""
	}
}
