package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// libraries are the clients that have the new consumer group protocol and share groups.
var libraries = []string{"java", "librdkafka", "franz"}

// role says what a member does.
type role struct {
	group string
	topic string // a regular expression if it begins with ^
	// mode is uniform or range for the new protocol, eager or cooperative for the classic one, and share
	// or share-limit for a share group. With share-limit, a fetch acquires at most 10 records.
	mode     string
	instance string // of a static member
}

// program is a process that runs members with one library. It writes their events to a journal, and reads
// these commands:
//
//	start MEMBER GROUP TOPIC MODE INSTANCE
//	stop MEMBER
//
// The first word of a record's value tells a member of a share group what to do: accept, reject, renew and
// then accept, retry (release the first delivery), or poison (release all deliveries).
type program struct {
	*harness.Process
	t         *testing.T // the process ends with this test
	library   string
	bootstrap string
	journal   *journal
	commands  *os.File
	members   []*member
}

// member is a member that a program runs.
type member struct {
	role
	name    string
	program *program
}

func startProgram(t *testing.T, library string, addrs []string, j *journal) *program {
	t.Helper()
	p := &program{t: t, library: library, bootstrap: strings.Join(addrs, ","), journal: j}
	p.launch()
	return p
}

func (p *program) launch() {
	t := p.t
	var cmd *exec.Cmd
	switch p.library {
	case "java":
		cmd = java(t, "clients-4", "Members")
	case "librdkafka":
		cmd = exec.Command(harness.Fetch(t, "python"), "../clients/members.py")
	default:
		self, err := os.Executable()
		if err != nil {
			t.Fatal(err)
		}
		cmd = exec.Command(self)
		cmd.Env = append(os.Environ(), franzProgram+"=true")
	}
	cmd.Args = append(cmd.Args, p.bootstrap, p.journal.file.Name())
	p.Process, p.commands = startWithInput(t, p.library, cmd)
}

// startWithInput starts a process, and returns its standard input.
func startWithInput(t *testing.T, name string, cmd *exec.Cmd) (*harness.Process, *os.File) {
	t.Helper()
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer read.Close()
	t.Cleanup(func() { write.Close() })
	cmd.Stdin = read
	return harness.StartProcess(t, name, cmd), write
}

func (p *program) tell(words ...any) {
	if _, err := fmt.Fprintln(p.commands, words...); err != nil {
		p.t.Errorf("the %s program has ended: %v", p.library, err)
	}
}

// start starts a member. It does not wait for it.
func (p *program) start(r role) *member {
	p.journal.started++
	m := &member{role: r, name: fmt.Sprintf("%s-%d", p.library, p.journal.started), program: p}
	p.members = append(p.members, m)
	if r.instance == "" {
		r.instance = "-"
	}
	p.tell("start", m.name, r.group, r.topic, r.mode, r.instance)
	return m
}

// kill ends the process with kill -9, and returns the roles of its members.
func (p *program) kill() (roles []role) {
	for _, m := range p.members {
		p.journal.write(m, "killed")
		roles = append(roles, m.role)
	}
	p.Kill()
	p.members = nil
	return roles
}

// restart kills the process, and starts a new one with the same roles.
func (p *program) restart() {
	roles := p.kill()
	p.launch()
	for _, r := range roles {
		p.start(r)
	}
}

// stopMembers closes members, and waits until they have left.
func stopMembers(t *testing.T, members ...*member) {
	t.Helper()
	for _, m := range members {
		m.program.tell("stop", m.name)
	}
	for _, m := range members {
		m.program.journal.await(t, m.name+" is closed", func() bool { return m.state().closed })
		m.program.members = slices.DeleteFunc(slices.Clone(m.program.members), func(other *member) bool { return other == m })
	}
}

// state returns what the journal said about the member when it was last read.
func (m *member) state() *memberState { return m.program.journal.group(m.group).member(m.name) }

// java returns the command for a program in clients/, with jars from scripts/fetch.
func java(t *testing.T, jars, class string) *exec.Cmd {
	t.Helper()
	return harness.CompileJava(t, jars, "../clients/kafka4/*.java", "../clients/KafkaTools.java").Command(class)
}
