package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/load"
)

// smallFetches lets a throttle hold a move back: it allows one fetch before it takes effect.
var smallFetches = []string{"replica.fetch.max.bytes=20000", "replica.fetch.response.max.bytes=50000", "auto.leader.rebalance.enable=false"}

// TestDecommission empties one broker of four and fills a new one, while producers write. The controller is killed
// during the move, and the command is interrupted.
func TestDecommission(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterOptions{Brokers: 5, First: []int{2}, Racks: true, Session: 2 * harness.SessionTimeout, Properties: smallFetches})
	c.Member(5).Terminate(time.Minute)
	o := newOperator(t, c, 4, 3)

	moving := o.startDecommission(4)
	o.burst(func() {
		o.rate.atFullSpeed(c.Member(2).Kill)
		moving.WaitFor("Moves wait for broker 2", time.Minute)
		o.interrupt(moving)
		c.Member(2).Start()
		o.awaitBrokers(4)
	})
	o.resume(4)
	c.Member(4).Terminate(time.Minute)
	c.Member(5).Start()
	o.awaitBrokers(4)
	o.balanceAndCheck()
	o.runManual()
}

// TestDecommissionWithKafka runs the same commands against a cluster of Kafka.
func TestDecommissionWithKafka(t *testing.T) {
	t.Parallel()
	o := newOperator(t, harness.StartCluster(t, harness.ClusterOptions{Kafka: []int{1, 2, 3}, Properties: smallFetches}), 3, 2)
	if got := o.brokers()[0].Version; got != "Kafka 3.9" {
		t.Errorf("the version is %q", got)
	}
	o.interrupt(o.startDecommission(3))
	o.resume(3)
	o.balanceAndCheck()
	o.run("topic alter busy --replication-factor 3 --execute")
	o.run("topic move ballast --partition 0 --to 1,2 --execute")
	o.run("topic move ballast --partition 0 --to 3,1 --execute")
	if got := o.run("topic describe ballast"); !strings.HasPrefix(got, "ballast\t0\t3\t3,1\t") {
		t.Errorf("after the move of partition 0 to 3,1:\n%s", got)
	}
}

// TestMoveDiskCommand moves a topic to each of two log directories.
func TestMoveDiskCommand(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	c := harness.StartCluster(t, harness.ClusterOptions{Brokers: 1, Embedded: true, Session: time.Minute, Dirs: func(int) []string { return dirs }})
	o, cl := &operator{t: t, cluster: c}, client(t, c.Addrs())
	create(t, cl, "orders", 4, 1, nil)
	produce(t, cl, "orders", 4, 100)
	if out, err := o.command("topic move-disk orders --broker 1 --to /nowhere").CombinedOutput(); err == nil || !strings.Contains(string(out), dirs[0]) {
		t.Errorf("a directory that the broker lacks: %v, %s", err, out)
	}
	for _, dir := range dirs {
		line := "topic move-disk orders --broker 1 --to " + dir
		if plan := o.run(line); plan == "" || plan != o.run(line+" --execute") {
			t.Errorf("the plan %q was empty, or has changed something", plan)
		}
		if logs, _ := filepath.Glob(filepath.Join(dir, "orders-?")); len(logs) != 4 {
			t.Errorf("%s has the logs %v", dir, logs)
		}
	}
	if read := readAll(t, c, "orders"); len(slices.Concat(read...)) != 400 {
		t.Errorf("%d records, want 400", len(slices.Concat(read...)))
	}
}

const (
	ballastPartitions = 24
	ballastRecord     = 10_000 // bytes
	burstRecords      = 15_000
)

// operator runs the commands of gracchus for a cluster that has a large topic, a busy one, and throttles of its own.
type operator struct {
	t             *testing.T
	cluster       *harness.Cluster
	throttles     []string
	rate          requestRate
	producers     []*load.Producer
	stopProducers func()
}

func newOperator(t *testing.T, c *harness.Cluster, brokers int, factor int16) *operator {
	o := &operator{t: t, cluster: c}
	o.awaitBrokers(brokers)
	cl := client(t, c.Addrs()[:brokers], kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(2*ballastRecord))
	create(t, cl, "busy", faultPartitions, factor, map[string]*string{"min.insync.replicas": text("2")})
	create(t, cl, "ballast", ballastPartitions, factor, map[string]*string{"follower.replication.throttled.replicas": text("0:1")})
	var records []*kgo.Record
	for p := range int32(ballastPartitions) {
		for range 10 + p {
			records = append(records, &kgo.Record{Topic: "ballast", Partition: p, Value: make([]byte, ballastRecord)})
		}
	}
	if err := cl.ProduceSync(within(t, 2*time.Minute), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	o.run("config alter broker 1 --add-config leader.replication.throttled.rate=123456789")
	upTo(time.Minute).Until(t, "the operator's throttles are set", func() bool {
		o.throttles = o.readThrottles()
		return len(o.throttles) == 2
	})
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	// On a slow machine, a faster producer would make the brokers uneven during the balance.
	o.producers = []*load.Producer{newProducer(t, c, &o.rate, 0, "busy", 40*time.Millisecond)}
	running.Go(func() { o.producers[0].Run(ctx) })
	o.stopProducers = func() { stop(); running.Wait() }
	t.Cleanup(o.stopProducers)
	upTo(time.Minute).Until(t, "the producer writes", func() bool { return load.Acknowledged(o.producers) > 10 })
	return o
}

// burst lets three more producers write during a step, each up to 1,000 records a second. They end after burstRecords,
// so that the topic does not become much larger on a slow machine.
func (o *operator) burst(step func()) {
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	var added []*load.Producer
	for range 3 {
		p := newProducer(o.t, o.cluster, &o.rate, len(o.producers), "busy", time.Millisecond)
		o.producers, added = append(o.producers, p), append(added, p)
		running.Go(func() { p.Run(ctx) })
	}
	running.Go(func() {
		for ctx.Err() == nil && load.Acknowledged(added) < burstRecords {
			time.Sleep(10 * time.Millisecond)
		}
		stop()
	})
	upTo(time.Minute).Until(o.t, "the producers write", func() bool { return load.Acknowledged(added) > 100 })
	step()
	o.t.Logf("%d more records were written meanwhile", load.Acknowledged(added))
}

// command returns a command of gracchus. Each has a directory and a home of its own, like another machine.
func (o *operator) command(line string) *exec.Cmd {
	cmd := exec.Command(harness.Binary(o.t), strings.Fields(line)...)
	cmd.Dir = o.t.TempDir()
	cmd.Env = []string{"HOME=" + cmd.Dir, "GRACCHUS_BOOTSTRAP_SERVER=" + o.cluster.Addrs()[0]}
	return cmd
}

// run runs a command that must succeed, and returns its standard output.
func (o *operator) run(line string) string {
	o.t.Helper()
	cmd := o.command(line)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Start(); err != nil {
		o.t.Fatal(err)
	}
	defer time.AfterFunc(3*time.Minute, func() { _ = cmd.Process.Kill() }).Stop()
	if err := cmd.Wait(); err != nil {
		o.t.Fatalf("gracchus %s: %v\n%s%s", line, err, &out, &errs)
	}
	if errs.Len() > 0 {
		o.t.Logf("gracchus %s\n%s", line, &errs)
	}
	return out.String()
}

type shownBroker struct {
	ID, Replicas, Leaders int
	Running               bool
	Version               string
	Bytes                 int64
}

func (o *operator) brokers() []shownBroker {
	var shown struct{ Brokers []shownBroker }
	if err := json.Unmarshal([]byte(o.run("cluster --json")), &shown); err != nil {
		o.t.Fatal(err)
	}
	return shown.Brokers
}

// awaitBrokers waits until the first three brokers know n brokers.
func (o *operator) awaitBrokers(n int) {
	for _, addr := range o.cluster.Addrs()[:3] {
		cl := client(o.t, []string{addr})
		upTo(time.Minute).Until(o.t, fmt.Sprint(n, " brokers run"), func() bool {
			m := describe(o.t.Context(), cl)
			return m != nil && len(m.Brokers) == n
		})
	}
}

// readThrottles returns the lines about throttles and moves in the configurations of all topics and brokers.
func (o *operator) readThrottles() (lines []string) {
	for line := range strings.Lines(o.run("config describe topic") + o.run("config describe broker")) {
		if strings.Contains(line, "throttled") || strings.Contains(line, "gracchus.moves") {
			lines = append(lines, line)
		}
	}
	return lines
}

func (o *operator) checkThrottles() {
	o.t.Helper()
	if got := o.readThrottles(); !slices.Equal(got, o.throttles) {
		o.t.Errorf("the throttles are %q, want the operator's: %q", got, o.throttles)
	}
	if got := o.run("cluster moves --json"); !strings.Contains(got, `"moves": []`) || !strings.Contains(got, `"throttledBrokers": []`) {
		o.t.Errorf("moves or throttles are left: %s", got)
	}
}

// startDecommission begins moves that are too slow to end, cancels them, and begins again.
func (o *operator) startDecommission(id int) *harness.Process {
	line := fmt.Sprintf("cluster decommission %d --execute --throttle 1kB", id)
	o.run(line + " --no-wait")
	if got := o.run("cluster moves"); !strings.Contains(got, "ballast\t") {
		o.t.Errorf("the throttle holds no move back: %q", got)
	}
	if out, err := o.command("cluster balance").CombinedOutput(); err == nil || !strings.Contains(string(out), "while partitions are moving") {
		o.t.Errorf("a second plan: %v, %s", err, out)
	}
	o.run("cluster cancel")
	o.checkThrottles()
	moving := harness.StartProcess(o.t, "gracchus "+line, o.command(line))
	moving.WaitFor("partitions moved, .* copied", time.Minute)
	return moving
}

func (o *operator) interrupt(moving *harness.Process) {
	if err := moving.Signal(syscall.SIGINT, time.Minute); err == nil || !strings.Contains(moving.Output(), "interrupted; moves that have begun continue") {
		o.t.Errorf("after Ctrl-C: %v\n%s", err, moving.Output())
	}
}

// resume ends the moves, and checks that a broker is empty.
func (o *operator) resume(emptied int) {
	o.burst(func() { o.run("cluster resume --throttle 100MB") })
	o.checkThrottles()
	if b := o.brokers()[emptied-1]; b.ID != emptied || b.Replicas != 0 {
		o.t.Errorf("the decommissioned broker is %+v", b)
	}
}

// balanceAndCheck fills the empty broker, and checks the bytes, the leaders, the throttles and all records.
func (o *operator) balanceAndCheck() {
	upTo(time.Minute).Until(o.t, "all replicas are in sync", func() bool {
		return o.run("topic describe --under-replicated-partitions") == ""
	})
	o.run("cluster balance --execute")
	o.stopProducers()
	o.checkThrottles()
	// A broker deletes its old replicas a moment after a move.
	var brokers []shownBroker
	defer func() { o.t.Logf("the brokers: %+v", brokers) }()
	upTo(time.Minute).Until(o.t, "the bytes are within 10 % of even, and the leaders within one", func() bool {
		brokers = o.brokers()
		var mean int64
		for _, b := range brokers {
			mean += b.Bytes / int64(len(brokers))
		}
		return !slices.ContainsFunc(brokers, func(b shownBroker) bool {
			off := b.Leaders - (ballastPartitions+faultPartitions)/len(brokers)
			return b.Bytes < mean*9/10 || b.Bytes > mean*11/10 || max(off, -off) > 1
		})
	})
	load.Check(o.t, o.producers, readAll(o.t, o.cluster, "busy"))
	for p, records := range readAll(o.t, o.cluster, "ballast") {
		if len(records) != 10+p {
			o.t.Errorf("partition %d of the ballast has %d records, want %d", p, len(records), 10+p)
		}
	}
}

// runManual runs the commands of the manual's section about moves. The brokers 1, 2, 3 and 5 run.
func (o *operator) runManual() {
	page, err := os.ReadFile(filepath.Join(harness.Repository(), "docs/reference/clusters.md"))
	if err != nil {
		o.t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Moves between brokers\n")
	section, _, _ = strings.Cut(section, "\n## ")
	o.run("topic create orders --partitions 4 --replication-factor 2")
	for _, id := range []int{1, 2, 3, 5} {
		cl := client(o.t, o.cluster.Addrs()[id-1:id])
		upTo(time.Minute).Until(o.t, "the topic has leaders", func() bool {
			m := describe(o.t.Context(), cl, "orders")
			if m == nil || len(m.Topics[0].Partitions) != 4 {
				return false
			}
			for _, p := range m.Topics[0].Partitions {
				if p.Leader < 0 {
					return false
				}
			}
			return true
		})
	}
	ran := 0
	for line := range strings.Lines(section) {
		if command, ok := strings.CutPrefix(line, "gracchus "); ok {
			command, _, _ = strings.Cut(command, "#")
			o.run(command)
			ran++
		}
	}
	if ran < 5 {
		o.t.Errorf("docs/reference/clusters.md has only %d commands about moves", ran)
	}
	o.checkThrottles()
}
