// Package restore tests that a restore loses no record, whatever has happened since the backup. The tests use
// only commands and requests, as an operator does.
package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

func TestMain(m *testing.M) {
	code := m.Run()
	harness.StopShared()
	os.Exit(code)
}

// patience is how long anything may take on a busy machine.
const patience = time.Minute

// cluster has brokers that keep their log directories, and a ledger of the records that they have acknowledged.
type cluster struct {
	t         *testing.T
	dir       string
	zookeeper string // "" means embedded
	ids       []int32
	running   map[int32]*harness.Broker
	consoles  map[int32]string
	ledger    map[string]string // the topic of each record, by the record's value
	written   int
	backups   int
}

// newCluster starts brokers. A single one has the embedded ZooKeeper.
func newCluster(t *testing.T, brokers int32) *cluster {
	c := &cluster{t: t, dir: t.TempDir(), running: map[int32]*harness.Broker{}, consoles: map[int32]string{}, ledger: map[string]string{}}
	if brokers > 1 {
		c.zookeeper = harness.ZooKeeper(t)
	}
	for id := range brokers {
		c.ids = append(c.ids, id+1)
	}
	c.start(c.ids...)
	return c
}

func (c *cluster) logs(id int32) string { return filepath.Join(c.dir, fmt.Sprint(id)) }

func (c *cluster) start(ids ...int32) {
	c.t.Helper()
	for _, id := range ids {
		if c.running[id] != nil {
			continue
		}
		c.consoles[id] = fmt.Sprint("127.0.0.1:", harness.FreePort(c.t))
		c.running[id] = harness.StartGracchus(c.t, harness.Options{ZooKeeper: c.zookeeper, Dirs: []string{c.logs(id)}, Properties: []string{
			fmt.Sprint("broker.id=", id), "metrics.listener=" + c.consoles[id], "zookeeper.session.timeout.ms=10000", "controlled.shutdown.enable=false",
			"log.retention.check.interval.ms=50", "log.initial.task.delay.ms=0", "log.cleaner.backoff.ms=50", "replica.fetch.backoff.ms=50",
			"replica.fetch.wait.max.ms=50", "gracchus.log.reserve.bytes=0", "gracchus.shutdown.linger.ms=0", "gracchus.failover.timeout.ms=6000",
			"auto.leader.rebalance.enable=false",
		}})
	}
	c.await("the brokers know each other", func(admin *kadm.Client) error {
		m, err := admin.BrokerMetadata(c.context())
		if err == nil && (len(m.Brokers) != len(c.running) || m.Controller < 0) {
			err = fmt.Errorf("%d brokers, controller %d", len(m.Brokers), m.Controller)
		}
		return err
	})
}

// stop stops the brokers with these ids, or all.
func (c *cluster) stop(ids ...int32) {
	c.t.Helper()
	if len(ids) == 0 {
		ids = slices.Collect(maps.Keys(c.running))
	}
	for _, id := range ids {
		c.running[id].StopCleanly(c.t)
		delete(c.running, id)
	}
}

func (c *cluster) context() context.Context {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	c.t.Cleanup(cancel)
	return ctx
}

// any returns the id of a running broker.
func (c *cluster) any() int32 { return slices.Min(slices.Collect(maps.Keys(c.running))) }

// client returns a new client, which knows nothing of earlier topics. The caller closes it.
func (c *cluster) client(options ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.running[c.any()].Addr), kgo.MetadataMinAge(20*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))...)
	if err != nil {
		c.t.Fatal(err)
	}
	return client
}

// await repeats try with a new client until it succeeds. The pauses are long, because an attempt may start several processes.
func (c *cluster) await(what string, try func(*kadm.Client) error) {
	c.t.Helper()
	err := poll.Within(patience).Every(100 * time.Millisecond).Try(func() error {
		client := c.client()
		defer client.Close()
		return try(kadm.NewClient(client))
	})
	if err == nil {
		return
	}
	for id, b := range c.running {
		c.t.Logf("broker %d:\n%s", id, b.Tail(25))
	}
	c.t.Fatalf("waited in vain until %s: %v", what, err)
}

// command runs gracchus with the settings of a broker. It returns the output and the exit code.
func (c *cluster) command(id int32, args ...string) (string, int) {
	c.t.Helper()
	connect := c.zookeeper
	if connect == "" {
		connect = "embedded"
	}
	for _, p := range []string{fmt.Sprint("broker.id=", id), "zookeeper.connect=" + connect, "log.dirs=" + c.logs(id), "metrics.listener=off"} {
		args = append(args, "--override", p)
	}
	cmd := exec.CommandContext(c.context(), harness.Binary(c.t), args...)
	out, err := cmd.CombinedOutput()
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		c.t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// run runs a command that must succeed.
func (c *cluster) run(id int32, args ...string) string {
	c.t.Helper()
	out, code := c.command(id, args...)
	if code != 0 {
		c.t.Fatalf("gracchus %s ends with %d:\n%s", strings.Join(args, " "), code, out)
	}
	return out
}

func (c *cluster) backup() string {
	c.t.Helper()
	c.backups++
	file := filepath.Join(c.dir, fmt.Sprint(c.backups, ".backup"))
	c.run(c.any(), "backup", file)
	return file
}

// restore stops all brokers, lets ZooKeeper lose its data, and restores a backup on the machine of a broker.
func (c *cluster) restore(id int32, file string) {
	c.t.Helper()
	c.stop()
	if c.zookeeper != "" {
		c.zookeeper = harness.ZooKeeper(c.t)
	} else if err := os.Remove(filepath.Join(c.logs(1), "gracchus-zookeeper.db")); err != nil {
		c.t.Fatal(err)
	}
	c.run(id, "restore", file)
}

// rebuild runs restore --from-logs on the machines of brokers, and starts all brokers.
func (c *cluster) rebuild(ids ...int32) (output string) {
	c.t.Helper()
	c.stop()
	for _, id := range ids {
		output += c.run(id, "restore", "--from-logs", "--yes")
	}
	c.start(c.ids...)
	return output
}

// pending returns the topics that wait for a decision, by the name of the check.
func (c *cluster) pending() map[string][]string {
	c.t.Helper()
	topics := map[string][]string{}
	for line := range strings.Lines(c.run(c.any(), "restore", "--pending")) {
		if f := strings.Fields(line); len(f) > 1 && strings.HasPrefix(f[1], "restore-") {
			topics[f[1]] = append(topics[f[1]], f[0])
		}
	}
	return topics
}

// reports returns what doctor, status and the console say, and whether each of them reports a failure.
func (c *cluster) reports() (texts map[string]string, fails map[string]bool) {
	c.t.Helper()
	id := c.any()
	doctor, doctorCode := c.command(id, "doctor", "--bootstrap-server", c.running[id].Addr)
	status, statusCode := c.command(id, "status")
	resp, err := http.Get("http://" + c.consoles[id] + "/problems")
	if err != nil {
		c.t.Fatal(err)
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		c.t.Fatalf("the console responds with %s, %v", resp.Status, err)
	}
	return map[string]string{"doctor": doctor, "status": status, "console": string(page)},
		map[string]bool{"doctor": doctorCode == 11 && strings.Contains(doctor, "gracchus restore"), "status": statusCode != 0, "console": strings.Contains(string(page), "gracchus restore")}
}

// awaitAdvice waits until doctor, status and the console fail and name a command.
func (c *cluster) awaitAdvice(command string) {
	c.t.Helper()
	c.await("all reports name "+command, func(*kadm.Client) error {
		texts, fails := c.reports()
		for name, text := range texts {
			if !fails[name] || !strings.Contains(text, command) {
				return fmt.Errorf("%s says:\n%s", name, text)
			}
		}
		return nil
	})
}

// awaitNoAdvice waits until nothing is left of the restore.
func (c *cluster) awaitNoAdvice() {
	c.t.Helper()
	c.await("no report fails", func(*kadm.Client) error {
		texts, fails := c.reports()
		for name, text := range texts {
			if fails[name] {
				return fmt.Errorf("%s says:\n%s", name, text)
			}
		}
		return nil
	})
}

// topics returns the topics without those of coordinators.
func (c *cluster) topics() (all kadm.TopicDetails) {
	c.t.Helper()
	c.await("the topics are listed", func(admin *kadm.Client) (err error) {
		all, err = admin.ListTopics(c.context())
		return err
	})
	return all
}

// unsettled returns an error about a partition that lacks its leader or a replica.
func (c *cluster) unsettled(admin *kadm.Client) error {
	topics, err := admin.ListTopics(c.context())
	for _, topic := range topics {
		for _, p := range topic.Partitions {
			if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("%s-%d has leader %d, ISR %v and replicas %v", p.Topic, p.Partition, p.Leader, p.ISR, p.Replicas)
			}
		}
	}
	return err
}

// create creates a topic with one partition for each list of replicas.
func (c *cluster) create(topic string, configs map[string]string, replicas ...[]int32) {
	c.t.Helper()
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = topic, -1, -1
	for partition, ids := range replicas {
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(partition), Replicas: ids})
	}
	for name, value := range configs {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics, req.TimeoutMillis = append(req.Topics, t), int32(patience.Milliseconds())
	client := c.client()
	defer client.Close()
	if resp, err := req.RequestWith(c.context(), client); err != nil || resp.Topics[0].ErrorCode != 0 {
		c.t.Fatalf("create %s: %+v, %v", topic, resp, err)
	}
	c.awaitTopic(topic, len(replicas))
}

// awaitTopic waits until all brokers know that a topic has this many partitions.
func (c *cluster) awaitTopic(topic string, partitions int) {
	c.t.Helper()
	client := c.client()
	defer client.Close()
	c.await(fmt.Sprintf("%s has %d partitions", topic, partitions), func(*kadm.Client) error {
		for id := range c.running {
			req := kmsg.NewPtrMetadataRequest()
			req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
			resp, err := req.RequestWith(c.context(), client.Broker(int(id)))
			if err != nil || len(resp.Topics[0].Partitions) != partitions {
				return fmt.Errorf("broker %d says %+v, %v", id, resp, err)
			}
		}
		return nil
	})
}

func (c *cluster) delete(topic string) {
	c.t.Helper()
	client := c.client()
	defer client.Close()
	if _, err := kadm.NewClient(client).DeleteTopic(c.context(), topic); err != nil {
		c.t.Fatalf("delete %s: %v", topic, err)
	}
	c.awaitTopic(topic, 0)
	c.await("the name "+topic+" is free", func(admin *kadm.Client) error {
		results, err := admin.ValidateCreateTopics(c.context(), 1, 1, nil, topic)
		if err == nil && results[topic].Err != nil && !strings.Contains(results[topic].ErrMessage, "restore") {
			err = results[topic].Err
		}
		return err
	})
	maps.DeleteFunc(c.ledger, func(_, in string) bool { return in == topic })
}

func (c *cluster) expand(topic string, partitions int) {
	c.t.Helper()
	client := c.client()
	defer client.Close()
	if results, err := kadm.NewClient(client).UpdatePartitions(c.context(), partitions, topic); err != nil || results.Error() != nil {
		c.t.Fatalf("expand %s: %v, %v", topic, results.Error(), err)
	}
	c.awaitTopic(topic, partitions)
}

func (c *cluster) move(topic string, partition int32, to ...int32) {
	c.t.Helper()
	c.await(fmt.Sprintf("%s-%d is on %v", topic, partition, to), func(admin *kadm.Client) error {
		var req kadm.AlterPartitionAssignmentsReq
		req.Assign(topic, partition, to)
		if _, err := admin.AlterPartitionAssignments(c.context(), req); err != nil {
			return err
		}
		moving, err := admin.ListPartitionReassignments(c.context(), kadm.TopicsSet{topic: {partition: {}}})
		topics, listErr := admin.ListTopics(c.context(), topic)
		if now := topics[topic].Partitions[partition].Replicas; len(moving[topic]) > 0 || !slices.Equal(now, to) {
			return fmt.Errorf("it is on %v", now)
		}
		return errors.Join(err, listErr)
	})
}

// awaitDeleted waits until a broker has deleted a log.
func (c *cluster) awaitDeleted(id int32, log string) {
	c.t.Helper()
	c.await(fmt.Sprintf("broker %d has deleted %s", id, log), func(*kadm.Client) error {
		if _, err := os.Stat(filepath.Join(c.logs(id), log)); err == nil {
			return errors.New("it is still there")
		}
		return nil
	})
}

func (c *cluster) configure(topic string, configs map[string]string) {
	c.t.Helper()
	var changes []kadm.AlterConfig
	for name, value := range configs {
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	c.await(topic+" is configured", func(admin *kadm.Client) error {
		results, err := admin.AlterTopicConfigs(c.context(), changes, topic)
		if err != nil {
			return err
		}
		return results[0].Err
	})
}

// Configurations of topics. All records are two days old. Until a topic keeps them, it accepts none, so that no
// record can overtake the change of the configuration.
var (
	oneHour = map[string]string{"retention.ms": "3600000", "max.message.bytes": "1"}
	forever = map[string]string{"retention.ms": "-1", "max.message.bytes": "100000"}
)

// tryProduce writes records to partitions for a limited time, and notes those that are acknowledged.
func (c *cluster) tryProduce(limit time.Duration, partitions kadm.TopicsSet) error {
	client := c.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.AllowAutoTopicCreation(), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
	defer client.Close()
	var records []*kgo.Record
	partitions.Each(func(topic string, partition int32) {
		for range 3 {
			c.written++
			records = append(records, &kgo.Record{Topic: topic, Partition: partition, Key: []byte("key"), Value: fmt.Append(nil, "record ", c.written), Timestamp: time.Now().Add(-48 * time.Hour)})
		}
	})
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	results := client.ProduceSync(ctx, records...)
	for _, r := range results {
		if r.Err == nil {
			c.ledger[string(r.Record.Value)] = r.Record.Topic
		}
	}
	return results.FirstErr()
}

// produce writes records to all partitions of a topic.
func (c *cluster) produce(topic string) {
	c.t.Helper()
	c.await(topic+" accepts records", func(admin *kadm.Client) error {
		topics, err := admin.ListTopics(c.context(), topic)
		if err = errors.Join(err, topics.Error()); err != nil {
			return err
		}
		return c.tryProduce(patience, topics.TopicsSet())
	})
}

// read returns the topic of each record that consumers can read, by the record's value.
func (c *cluster) read(admin *kadm.Client) (map[string]string, error) {
	if err := c.unsettled(admin); err != nil {
		return nil, err
	}
	starts, err := admin.ListStartOffsets(c.context())
	ends, endErr := admin.ListEndOffsets(c.context())
	if err := errors.Join(err, endErr, starts.Error(), ends.Error()); err != nil {
		return nil, err
	}
	from, left := map[string]map[int32]kgo.Offset{}, 0
	ends.Each(func(end kadm.ListedOffset) {
		if start, _ := starts.Lookup(end.Topic, end.Partition); start.Offset < end.Offset {
			if from[end.Topic] == nil {
				from[end.Topic] = map[int32]kgo.Offset{}
			}
			from[end.Topic][end.Partition] = kgo.NewOffset().At(start.Offset)
			left++
		}
	})
	found := map[string]string{}
	client := c.client(kgo.ConsumePartitions(from), kgo.FetchMaxWait(50*time.Millisecond))
	defer client.Close()
	for ctx := c.context(); left > 0; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		for _, r := range fetches.Records() {
			found[string(r.Value)] = r.Topic
			if end, _ := ends.Lookup(r.Topic, r.Partition); r.Offset+1 == end.Offset {
				left--
			}
		}
	}
	return found, nil
}

// checkRecords reads all records of the ledger. With recovered they may be in a topic that was recovered from
// their own one.
func (c *cluster) checkRecords(recovered bool) {
	c.t.Helper()
	var found map[string]string
	c.await("all records can be read", func(admin *kadm.Client) (err error) {
		if found, err = c.read(admin); err != nil {
			return err
		}
		for value, topic := range c.ledger {
			if now := found[value]; now != topic && (!recovered || !strings.HasPrefix(now, topic+".recovered-")) {
				return fmt.Errorf("%s of topic %s is in topic %q", value, topic, now)
			}
		}
		return nil
	})
	for value := range c.ledger {
		c.ledger[value] = found[value]
	}
}
