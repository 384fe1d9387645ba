package outages

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	ProbeAll     = "probe"
	probeOne     = "probe with acks=1"
	FranzClient  = "franz-go"
	javaClient   = "Java"
	rdClient     = "librdkafka"
	saramaClient = "sarama"
)

var libraries = []string{FranzClient, javaClient, rdClient, saramaClient}

const LostOne, LostAll = "lost acks=1 records", "lost acks=all records"

// jvmSlowdown divides the load of Kafka. If three cold JVMs keep the cores busy, clients wait for them and not for the event.
const jvmSlowdown = 4

// outageLoad is a set of clients that work through many events. Each is a process, as clientTask describes.
type outageLoad struct {
	cluster   *outageCluster
	lowered   bool
	book      *waitBook
	topics    map[string]string // by client
	processes map[string]*harness.Process
	caughtUp  time.Time
}

func startOutageLoad(c *outageCluster, lowered bool) *outageLoad {
	l := &outageLoad{cluster: c, lowered: lowered, book: newWaitBook(), topics: map[string]string{}, processes: map[string]*harness.Process{}}
	clients := append([]string{ProbeAll, probeOne}, libraries...)
	if c.b.Scale.FewClients {
		clients = []string{ProbeAll, probeOne, FranzClient}
	}
	var topics []string
	for _, client := range clients {
		l.topics[client] = c.b.Topic()
		topics = append(topics, l.topics[client])
	}
	transactions := c.b.Topic()
	c.create(runner.ClusterSize, append(topics, transactions)...)
	for _, client := range clients {
		l.start(client, transactions)
	}
	l.catchUp(time.Now())
	if results.IsJVM(c.subject) {
		time.Sleep(c.b.Scale.JVMHeat)
	}
	c.settle()
	l.catchUp(time.Now())
	return l
}

func (l *outageLoad) start(client, transactions string) {
	c, topic := l.cluster, l.topics[client]
	task := clientTask{brokers: c.addrs(), topic: topic, transactionTopic: transactions, lowered: l.lowered, slowdown: 1}
	if results.IsJVM(c.subject) {
		task.slowdown = jvmSlowdown
	}
	l.book.expect(client, OpProduce)
	if slices.Contains(libraries, client) {
		l.book.expect(client, opConsume, opCommit, opTransaction)
		task.groups = c.keyOnEach(groupCoordinator, topic)
		task.transactionalIDs = c.transactionalIDs(transactions, topic)
		task.jobs = client != saramaClient && c.subject != results.Kafka
	}
	if task.jobs {
		l.book.expect(client, opJob)
	}
	cmd := clientProgram(c.b, client)
	read, write, err := os.Pipe()
	if err != nil {
		c.b.Fatal(err)
	}
	defer write.Close()
	go l.readSteps(client, read)
	cmd.Args, cmd.ExtraFiles = append(cmd.Args, task.args()...), []*os.File{write}
	l.processes[client] = harness.StartProcess(c.b, client, cmd)
}

func clientProgram(b *runner.Bench, client string) *exec.Cmd {
	sources := filepath.Join(harness.Repository(), "compat-tests", "bench", "scenarios", "outages")
	switch client {
	case javaClient:
		return harness.CompileJava(b, "clients-4.3", filepath.Join(sources, "OutageClient.java")).Command("OutageClient")
	case rdClient:
		return exec.Command(harness.Fetch(b, "python"), filepath.Join(sources, "outage_client.py"))
	}
	return process.Self(ClientCommand, client)
}

func (l *outageLoad) readSteps(client string, pipe io.ReadCloser) {
	defer pipe.Close()
	for lines := bufio.NewReader(pipe); ; {
		s := step{lane: lane{client: client}}
		if _, err := fmt.Fscanln(lines, &s.operation, &s.index, &s.begin); err != nil {
			return // catchUp reports a client that says no more
		}
		l.book.complete(s, time.Now())
	}
}

func (l *outageLoad) stop() {
	for _, p := range l.processes {
		p.Kill()
	}
}

// catchUp waits until all clients have completed operations that began after a time.
func (l *outageLoad) catchUp(since time.Time) {
	l.cluster.insist("a client does not work", func() error {
		for client, p := range l.processes {
			if p.Ended() {
				l.cluster.b.Fatalf("%s has ended:\n%s", client, p.Tail(20))
			}
		}
		return l.book.behind(since)
	})
	l.caughtUp = time.Now()
}

// rest lets the back-offs from the last event run out.
func (l *outageLoad) rest() { time.Sleep(time.Until(l.caughtUp.Add(l.cluster.b.Scale.Rest))) }

// beginAudit returns a function that counts the acknowledged records since now that the topics lack.
func (l *outageLoad) beginAudit() (audit func() (results.Values, error), err error) {
	var ends kadm.ListedOffsets
	err = setup.WithAdmin(l.cluster.addr(1), func(ctx context.Context, admin *kadm.Client) (err error) {
		ends, err = admin.ListEndOffsets(ctx, slices.Collect(maps.Values(l.topics))...)
		return errors.Join(err, ends.Error())
	})
	begin := time.Now()
	return func() (results.Values, error) { return l.countLost(ends, l.book.takeAcked(begin)) }, err
}

// countLost reads each partition up to a record that is newer than all acknowledged ones.
func (l *outageLoad) countLost(from kadm.ListedOffsets, acked map[step]bool) (results.Values, error) {
	now, clients, starts := time.Now().UnixMicro(), map[string]string{}, map[string]map[int32]kgo.Offset{}
	for client, topic := range l.topics {
		clients[topic], starts[topic] = client, map[int32]kgo.Offset{}
	}
	from.Each(func(o kadm.ListedOffset) { starts[o.Topic][o.Partition] = kgo.NewOffset().At(o.Offset) })
	reader, err := kgo.NewClient(kgo.SeedBrokers(l.cluster.addrs()...), kgo.ConsumePartitions(starts))
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Settle)
	defer cancel()
	for read := map[lane]bool{}; len(read) < runner.ClusterSize*len(clients); {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("look for lost records: %w", err)
		}
		for r := range fetches.RecordsAll() {
			s := step{lane: lane{clients[r.Topic], OpProduce, int(r.Partition)}}
			if s.begin, err = strconv.ParseInt(string(r.Value), 10, 64); err != nil {
				return nil, err
			}
			delete(acked, s)
			if s.begin > now {
				read[s.lane] = true
			}
		}
	}
	lost := results.Values{LostOne: 0, LostAll: 0}
	for s := range acked {
		if s.client == probeOne || s.client == saramaClient { // acks=1 is sarama's default
			lost[LostOne]++
		} else {
			lost[LostAll]++
		}
	}
	return lost, nil
}
