package hostile

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"
)

// Attackers run in separate processes with low priority. They get mostly the processor time that
// the broker and its other clients leave. An attacker on another machine would not take
// processor time from the broker either. So if the neighbour has to wait, the cause is the
// broker.

// attacks are the attacks by name. Each function prepares the attack and returns a function
// that runs it.
var attacks = map[string]func(v *target) func(){
	"flood from one address": floodFromOneAddress,
	"flood of connections":   floodOfConnections,
	"unread fetches":         unreadFetches,
	"zookeeper's port":       zookeeperPort,
	"large frames":           largeFramesOneByOne,
	"many large frames":      manyLargeFrames,
	"announced frames":       announcedAndDripped,
	"frames behind fetches":  framesBehindFetches,
	"bombs":                  manyBombs,
	"unread responses":       unreadResponses,
	"half requests":          halfRequests,
	"random bytes":           randomBytes,
}

// These environment variables turn this program into an attacker. They have the name of the
// attack and its target.
const (
	attackVariable = "HOSTILE_ATTACK"
	targetVariable = "HOSTILE_TARGET"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // large frames make much garbage
	if name := os.Getenv(attackVariable); name != "" {
		beAttacker(name)
		return
	}
	os.Exit(m.Run())
}

// beAttacker runs an attack. It prints a line when it is ready and when it is done. A line on
// its standard input starts the attack. It exits when its standard input is closed.
func beAttacker(name string) {
	v := &target{t: attacker{}}
	if _, err := fmt.Sscan(os.Getenv(targetVariable), &v.addr, &v.pid, &v.quiet); err != nil {
		v.t.Fatal(err)
	}
	attack := attacks[name](v)
	in := bufio.NewReader(os.Stdin)
	fmt.Println(ready)
	in.ReadString('\n')
	attack()
	fmt.Println(done)
	io.Copy(io.Discard, in)
}

// Lines of an attacker that are not log messages.
const (
	ready  = "ready"
	done   = "done"
	failed = "FAILED: "
)

// attacker replaces *testing.T in the process of an attack.
type attacker struct{}

func (attacker) Helper()                             {}
func (attacker) Logf(format string, args ...any)     { fmt.Printf(format+"\n", args...) }
func (a attacker) Errorf(format string, args ...any) { a.Logf(failed+format, args...) }
func (a attacker) Fatalf(format string, args ...any) { a.Errorf(format, args...); os.Exit(1) }
func (a attacker) Fatal(args ...any)                 { a.Fatalf("%s", fmt.Sprint(args...)) }

// while runs an attack. It fails if the neighbour has to wait longer than before the attack,
// with an allowance for other programs on the machine. The attacker's connections stay open
// until the test ends or end is called.
func (v *victim) while(name string) (end func()) {
	v.t.Helper()
	// With SCHED_IDLE, an attacker hardly ever runs on a busy machine. scripts/test may start other tests at any moment.
	priority := []string{"nice", "-n", "5"}
	if thorough && !machineIsBusy(v.t) {
		priority = []string{"chrt", "--idle", "0"}
	}
	cmd := exec.Command(priority[0], append(priority[1:], os.Args[0])...)
	cmd.Env = append(os.Environ(), attackVariable+"="+name, fmt.Sprintf("%s=%s %d %d", targetVariable, v.addr, v.pid, v.quiet), fmt.Sprintf("%s=%t", securedVariable, secured))
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		v.t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		v.t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		v.t.Fatal(err)
	}
	end = sync.OnceFunc(func() {
		in.Close()
		cmd.Wait()
	})
	v.t.Cleanup(end)
	said := bufio.NewScanner(out)
	until := func(want string) {
		v.t.Helper()
		for said.Scan() {
			line := said.Text()
			if line == want {
				return
			}
			if what, is := strings.CutPrefix(line, failed); is {
				v.t.Error(what)
				continue
			}
			v.t.Log(line)
		}
		v.t.Fatalf("the attacker ended before it was %s", want)
	}
	until(ready)
	quiet := v.neighbour()
	time.Sleep(time.Second) // time to measure the baseline
	before := quiet.end()
	n := v.neighbour()
	begin := time.Now()
	fmt.Fprintln(in)
	until(done)
	took := time.Since(begin)
	during := n.end()
	v.t.Logf("produce and fetch in quiet: %v; in %v of the attack: %v", before, took.Round(time.Millisecond), during)
	// If other programs keep the processors busy, the neighbour already waits before the attack.
	// With twice as many busy programs it waits twice as long.
	if during.half > 2*before.half+noticedHalf || during.most > 2*before.most+noticed || during.slowest > noticedOnce {
		v.t.Errorf("the neighbour waited %v during the attack, but %v before", during, before)
	}
	return end
}

// machineIsBusy reports whether other programs leave less than half a processor idle.
func machineIsBusy(t *testing.T) bool {
	t.Helper()
	const watched = 500 * time.Millisecond
	before := idleTicks(t)
	time.Sleep(watched)
	const perSecond = 100 // USER_HZ
	return idleTicks(t)-before < int(watched.Seconds()*perSecond/2)
}

// idleTicks returns the idle time of all processors since the machine started, in USER_HZ
// ticks.
func idleTicks(t *testing.T) int {
	t.Helper()
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		t.Fatal(err)
	}
	var user, nice, system, idle, waiting int
	if _, err := fmt.Sscanf(string(stat), "cpu %d %d %d %d %d", &user, &nice, &system, &idle, &waiting); err != nil {
		t.Fatal(err)
	}
	return idle + waiting
}
