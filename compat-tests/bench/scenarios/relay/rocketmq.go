package relay

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// rocket is a running RocketMQ with its Java client, rocketmq/Load.java.
type rocket struct {
	broker, client *harness.Process
	commands       io.Writer // to the client
	turns          int
}

// rocketSettings are the broker's settings. The last two keep it from refusing messages when the
// machine stalls.
const rocketSettings = `brokerName=bench
brokerIP1=127.0.0.1
brokerIP2=127.0.0.1
bindAddress=127.0.0.1
listenPort=%d
namesrvAddr=%s
registerNameServerPeriod=10000
brokerFastFailureEnable=false
osPageCacheBusyTimeOutMills=60000
`

// startRocketMQ starts a name server, a broker and a client. They listen only on the loopback interface.
func startRocketMQ(b *runner.Bench) *rocket {
	b.Progress.Say("starting " + results.RocketMQ)
	dir := b.TempDir()
	classes := dir + ":" + filepath.Join(harness.Fetch(b, "rocketmq"), "*")
	sources := filepath.Join(harness.Repository(), "compat-tests", "bench", "scenarios", "relay", "rocketmq")
	harness.Run(b, timeout.PeerStart, exec.Command("javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", classes, "-d", dir,
		filepath.Join(sources, "Load.java"), filepath.Join(sources, "NoReplicas.java")))
	runner.WriteFile(b, dir, "META-INF/service/org.apache.rocketmq.store.ha.HAService", "NoReplicas\n")
	host, _ := os.Hostname()
	hosts := runner.WriteFile(b, dir, "hosts", "127.0.0.1 localhost "+host+"\n") // Java then asks no name server
	java := func(args ...string) *exec.Cmd {
		cmd := exec.Command("java", slices.Concat([]string{"-cp", classes, "-Duser.home=" + dir, "-Djdk.net.hosts.file=" + hosts}, args)...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "ROCKETMQ_HOME="+dir)
		return cmd
	}
	const quickStart = "-XX:TieredStopAtLevel=1"

	port := harness.FreePort(b)
	names := fmt.Sprintf("127.0.0.1:%d", port)
	settings := runner.WriteFile(b, dir, "namesrv.conf", fmt.Sprintf("bindAddress=127.0.0.1\nlistenPort=%d\n", port))
	harness.StartProcess(b, "RocketMQ's name server", java(quickStart, "-Xmx256m", "org.apache.rocketmq.namesrv.NamesrvStartup", "-c", settings)).
		WaitFor("boot success", timeout.PeerStart)

	settings = runner.WriteFile(b, dir, "broker.conf", fmt.Sprintf(rocketSettings, rocketPort(b), names))
	r := &rocket{broker: harness.StartProcess(b, results.RocketMQ,
		java("-server", "-Xms2g", "-Xmx2g", "-XX:+UseG1GC", "-XX:+AlwaysPreTouch", runner.KeepCompilerThreads,
			"--add-opens=java.base/java.nio=ALL-UNNAMED", "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED",
			"--add-opens=java.base/jdk.internal.ref=ALL-UNNAMED",
			"org.apache.rocketmq.broker.BrokerStartup", "-c", settings))}
	b.Running[results.RocketMQ] = runner.Cluster{{Process: r.broker}}
	r.broker.WaitFor("boot success", timeout.PeerStart)

	cmd := java(quickStart, "-Xmx512m", "Load", names)
	var err error
	if r.commands, err = cmd.StdinPipe(); err != nil {
		b.Fatal(err)
	}
	r.client = harness.StartProcess(b, "RocketMQ's client", cmd)
	r.client.WaitFor("^ready$", timeout.PeerStart)
	return r
}

// rocketPort returns a port for the broker, which also listens two ports below it.
func rocketPort(b *runner.Bench) int {
	for {
		port := harness.FreePort(b)
		if l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port-2)); err == nil {
			l.Close()
			return port
		}
	}
}

// turn sends the messages of a load one at a time. The client ends if a message does not arrive.
func (r *rocket) turn(l relayLoad) runner.Turn {
	return runner.Turn{Subject: results.RocketMQ, Measure: func() (results.Values, error) {
		r.turns++
		var done []string
		cpu, err := process.Spent([]int{r.broker.Pid()}, func() error {
			if _, err := fmt.Fprintln(r.commands, r.turns, l.messages, l.senders, l.delay.Milliseconds(), l.rate); err != nil {
				return err
			}
			done = r.client.WaitFor(fmt.Sprintf(`^done %d late (-?\d+) early (\d+)$`, r.turns), timeout.Load)
			return nil
		})
		if err != nil {
			return nil, err
		}
		values := l.values(cpu)
		if l.rate > 0 {
			late, _ := strconv.Atoi(done[1]) // the pattern has checked both
			early, _ := strconv.Atoi(done[2])
			values[lateP99], values[earlyShare] = float64(late), 100*float64(early)/float64(l.messages)
		}
		return values, nil
	}}
}
