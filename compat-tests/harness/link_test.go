package harness

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"testing"
	"time"
)

// echoServer returns all data that it receives.
func echoServer(t *testing.T) string { return echoAt(t, "127.0.0.1:0").Addr().String() }

func echoAt(t *testing.T, address string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				io.Copy(c, c)
				c.Close()
			}()
		}
	}()
	return l
}

// caller sends requests to an echo server and checks the answers.
type caller struct {
	t    *testing.T
	conn net.Conn
	id   string
	owed int // bytes of answers that have not arrived yet
}

func call(t *testing.T, l *Link, id string) *caller {
	t.Helper()
	c, err := net.Dial("tcp", l.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return &caller{t: t, conn: c, id: id}
}

func (c *caller) ask() {
	c.t.Helper()
	b := []byte(c.id)
	if _, err := c.conn.Write(b); err != nil {
		c.t.Fatal(err)
	}
	c.owed += len(b)
}

func (c *caller) answered() {
	c.t.Helper()
	c.conn.SetReadDeadline(time.Now().Add(20 * time.Second))
	if _, err := io.ReadFull(c.conn, make([]byte, c.owed)); err != nil {
		c.t.Fatalf("%q has no answer: %v", c.id, err)
	}
	c.owed = 0
}

// notAnswered checks for a short time that no answer arrives.
func (c *caller) notAnswered() {
	c.t.Helper()
	c.conn.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	if n, err := c.conn.Read(make([]byte, 1)); n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Fatalf("%q: read %d bytes, error %v on a link that is cut; want the deadline", c.id, n, err)
	}
}

// Over a cut link no answer arrives. Data that was sent meanwhile arrives after Heal, on old
// and new connections.
func TestLinkCut(t *testing.T) {
	l := StartLink(t, echoServer(t))
	old := call(t, l, "2")
	old.ask()
	old.answered()
	l.Cut()
	young := call(t, l, "2")
	old.ask()
	young.ask()
	old.notAnswered()
	young.notAnswered()
	l.Heal()
	old.answered()
	young.answered()
	l.Reset()
	if _, err := old.conn.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a connection still works after a reset: error %v", err)
	}
}

// A link may be cut for a single broker, which it recognises by the process.
func TestLinkCutFromOneBroker(t *testing.T) {
	c := &Cluster{t: t, Members: []*Member{{ID: 1}, {ID: 2}}}
	for id, pid := range map[int]int{1: os.Getppid(), 2: os.Getpid()} {
		c.Member(id).process.Store(&Process{cmd: &exec.Cmd{Process: &os.Process{Pid: pid}}})
	}
	l := startLink(t, echoServer(t), linkOptions{caller: c.caller})
	l.cutFrom(1, requests|responses)
	second := call(t, l, "2")
	second.ask()
	second.answered()
	for _, d := range []direction{requests, responses} {
		l.cutFrom(2, d)
		second.ask()
		second.notAnswered()
		l.healFrom(2)
		second.answered()
	}
}

func TestLinkPassesOnRefusals(t *testing.T) {
	address := fmt.Sprintf("127.0.0.1:%d", FreePort(t))
	server := echoAt(t, address)
	l := startLink(t, address, linkOptions{refuses: true})
	server.Close()
	first := call(t, l, "first")
	first.ask()
	if _, err := first.conn.Read(make([]byte, 1)); err == nil || !refuses(l.Addr) {
		t.Fatalf("the link accepts connections without its server; read error %v", err)
	}
	echoAt(t, address)
	l.listenIfDue()
	second := call(t, l, "second")
	second.ask()
	second.answered()
}
