package cluster

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// journal is a file to which all programs append the events of their members. So the events of different
// processes are in the order in which they happened. Each line is GROUP MEMBER and one of these:
//
//	assigned PARTITION...            before the member reads them
//	revoked PARTITION...             before it tells the coordinator
//	lost PARTITION...                the coordinator has removed the member
//	read PARTITION OFFSET            before it commits the offset
//	fetched PARTITION OFFSET COUNT   a delivery of a share group has reached a client that fetches ahead
//	got PARTITION OFFSET COUNT VERB  a delivery has reached the member, before it is acknowledged with this verb
//	acknowledging                    the member has done these jobs, and has not sent their acknowledgements yet
//	confirmed PARTITION              the response to these acknowledgements had no error
//	unconfirmed PARTITION ERROR      there was an error, or no response
//	warning ERROR                    the client goes on
//	failed ERROR                     the client has given up
//	closed                           the member has left
//	killed                           the test is about to kill its process
//
// The events fetched, got and acknowledging end with the time in milliseconds.
// Only the test's goroutine uses a journal.
type journal struct {
	file    *os.File
	offset  int64 // of the first line that is not read yet
	groups  map[string]*groupBook
	started int      // number of members
	recent  []string // the last events other than those of records
}

func newJournal(t *testing.T) *journal {
	t.Helper()
	file, err := os.OpenFile(filepath.Join(t.TempDir(), "journal"), os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	j := &journal{file: file, groups: map[string]*groupBook{}}
	t.Cleanup(func() { file.Close() })
	return j
}

func partitionName(topic string, partition int32) string { return fmt.Sprint(topic, "-", partition) }

func (j *journal) write(m *member, event string) {
	if _, err := fmt.Fprintln(j.file, m.group, m.name, event); err != nil {
		m.program.t.Error(err)
	}
}

func (j *journal) group(name string) *groupBook {
	if j.groups[name] == nil {
		j.groups[name] = newGroupBook()
	}
	return j.groups[name]
}

// read passes the new events to the books of their groups. It ends the test if a book finds something wrong.
func (j *journal) read(t *testing.T) {
	t.Helper()
	data, err := io.ReadAll(io.NewSectionReader(j.file, j.offset, 1<<40))
	if err != nil {
		t.Fatal(err)
	}
	data = data[:bytes.LastIndexByte(data, '\n')+1]
	j.offset += int64(len(data))
	for line := range strings.Lines(string(data)) {
		words := strings.Fields(line)
		j.group(words[0]).note(words[1], words[2], words[3:])
		if !slices.Contains([]string{"read", "fetched", "got", "acknowledging", "confirmed", "killed"}, words[2]) {
			j.recent = append(j.recent[max(len(j.recent)-39, 0):], line)
		}
	}
	var wrong []string
	for name, g := range j.groups {
		for _, text := range g.wrong[:min(len(g.wrong), 20)] {
			wrong = append(wrong, name+": "+text)
		}
		g.wrong = nil
	}
	if len(wrong) > 0 {
		t.Fatalf("%s\nThe last events:\n%s", strings.Join(wrong, "\n"), strings.Join(j.recent, ""))
	}
}

// await reads the journal until something is true. CLUSTER_PATIENCE is the time limit in seconds (default 90).
func (j *journal) await(t *testing.T, what string, is func() bool) {
	t.Helper()
	limit := time.Duration(harness.FromEnvironment(t, "CLUSTER_PATIENCE", 90)) * time.Second
	reached := poll.Within(limit).Every(50 * time.Millisecond).Reaches(func() bool {
		j.read(t)
		return is()
	})
	if !reached {
		t.Fatalf("this was not true within %v: %s\nThe last events:\n%s", limit, what, strings.Join(j.recent, ""))
	}
}

// groupBook checks the events of one group. In a consumer group, no record is skipped, no partition has two
// owners, and the coordinator removes no member that lives. queueBook and jobBook have the rules of a share group.
type groupBook struct {
	members map[string]*memberState
	owners  map[string]string // by partition
	next    map[string]int64  // by partition: all records before this offset were read
	queue   *queueBook
	jobs    *jobBook
	wrong   []string
	mayLose bool // the coordinator is away for so long that members may give up their partitions
}

// memberState is what a book knows about a member.
type memberState struct {
	records        int // number of records that it has read, or whose acknowledgement was confirmed
	revoked        int // number of partitions that it has given up
	closed, killed bool
}

func newGroupBook() *groupBook {
	g := &groupBook{members: map[string]*memberState{}, owners: map[string]string{}, next: map[string]int64{}}
	g.queue = newQueueBook(g.bad)
	g.jobs = newJobBook(g.bad, g.queue.counts)
	return g
}

func (g *groupBook) bad(format string, args ...any) {
	g.wrong = append(g.wrong, fmt.Sprintf(format, args...))
}

func (g *groupBook) member(name string) *memberState {
	if g.members[name] == nil {
		g.members[name] = &memberState{}
	}
	return g.members[name]
}

func (g *groupBook) note(name, event string, args []string) {
	m := g.member(name)
	number := func(i int) int64 {
		if i == len(args) { // planted events may have no time
			return 0
		}
		n, err := strconv.ParseInt(args[i], 10, 64)
		if err != nil {
			g.bad("%s %s: %v", name, event, err)
		}
		return n
	}
	switch event {
	case "assigned":
		for _, p := range args {
			if owner := g.owners[p]; owner != "" && owner != name {
				g.bad("%s has two owners, %s and %s", p, owner, name)
			}
			if !m.killed {
				g.owners[p] = name
			}
		}
	case "revoked", "lost":
		if event == "lost" && len(args) > 0 && !g.mayLose {
			g.bad("%s has lost %v", name, args)
		}
		m.revoked += len(args)
		maps.DeleteFunc(g.owners, func(p, owner string) bool { return owner == name && slices.Contains(args, p) })
	case "closed", "killed":
		m.closed, m.killed = event == "closed", event == "killed"
		maps.DeleteFunc(g.owners, func(_, owner string) bool { return owner == name })
	case "read":
		p, offset := args[0], number(1)
		if offset > g.next[p] {
			g.bad("%s has skipped the offsets %d to %d of %s", name, g.next[p], offset-1, p)
		}
		g.next[p] = max(g.next[p], offset+1)
		m.records++
	case "fetched":
		g.queue.fetched(name, place{args[0], number(1)}, number(2))
		g.jobs.fetched(delivery{place: place{args[0], number(1)}, member: name, count: number(2)}, number(3))
	case "got":
		g.queue.got(name, place{args[0], number(1)}, number(2), args[3])
		g.jobs.got(delivery{place: place{args[0], number(1)}, member: name, count: number(2)}, args[3], number(4))
	case "acknowledging":
		g.jobs.acknowledging(name, number(0))
	case "confirmed":
		m.records += g.queue.confirmed(name, args[0])
		g.jobs.responded(name, args[0], true)
	case "unconfirmed":
		g.queue.unconfirmed(name, args[0], strings.Join(args[1:], " "))
		g.jobs.responded(name, args[0], false)
	case "warning":
	default:
		g.bad("%s %s %s", name, event, strings.Join(args, " "))
	}
}

// owned returns the partitions of a member, sorted.
func (g *groupBook) owned(name string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(g.owners)), func(p string) bool { return g.owners[p] != name })
}
