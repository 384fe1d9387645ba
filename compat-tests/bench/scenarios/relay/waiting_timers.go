package relay

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/noise"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/payload"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

const (
	fewTimers  = "1 million timers"
	manyTimers = "10 million timers"
)

// bytesPerTimer is more than the memory that a timer takes in the page cache of three replicas and in two leaders.
const bytesPerTimer = 500

// These values are those of the partition's leader.
const (
	heapPerTimer     = "live heap B/timer"
	residentPerTimer = "resident B/timer"
)

// WaitingScenario fills one partition with timers that have ids and random due times, and then kills
// its leader. Each turn has three new brokers.
func WaitingScenario(b *runner.Bench) error {
	for i, cell := range []struct {
		name   string
		timers int
		rounds int
	}{{fewTimers, b.Scale.WaitingTimers / 10, b.Scale.Rounds}, {manyTimers, b.Scale.WaitingTimers, b.Scale.LongRounds}} {
		b.Progress.At(i, 2, cell.name)
		var turns []runner.Turn
		for _, subject := range b.Builds() {
			turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
				return waitingOnce(b, subject, cell.timers)
			}})
		}
		rounds, err := b.Rounds(cell.name, cell.rounds, turns)
		if err != nil {
			return err
		}
		b.Add(results.Cell{Name: cell.name, Rounds: rounds})
	}
	return nil
}

func waitingOnce(b *runner.Bench, subject string, timers int) (results.Values, error) {
	c, err := b.StartCluster(subject, fmt.Sprintf("zookeeper.session.timeout.ms=%d", b.Scale.Session.Milliseconds()), "metrics.listener=127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	defer c.Destroy()
	topics, err := createRelay(b, c, 1, map[string]string{"gracchus.relay.max.pending": strconv.Itoa(2 * timers)})
	if err != nil {
		return nil, err
	}
	id, err := leaderID(c.Addr(), topics.in)
	if err != nil {
		return nil, err
	}
	release, err := noise.BackFreeMemory(int64(timers)*bytesPerTimer + b.Scale.Spare)
	if err != nil {
		return nil, err
	}
	defer release()
	values, err := fillTimers(b, c[id-1], topics.in, timers)
	if err != nil {
		return nil, err
	}
	if err := c.AllInSync(topics.in); err != nil {
		return nil, err
	}
	c[id-1].Kill()
	rest := c.Without(id)
	if err := c.UntilLedByOthers(timeout.Failover, []string{topics.in}, id); err != nil {
		return nil, err
	}
	elected := time.Now()
	if err := c.UntilLedByOthers(timeout.Failover, topics.targets, id); err != nil {
		return nil, err
	}
	if err := passOne(rest.Addr(), topics, b.Payload.Values(payload.MessageBytes)); err != nil {
		return nil, err
	}
	values[results.LeaderWorks] = time.Since(elected).Seconds()
	if id, err = leaderID(rest.Addr(), topics.in); err != nil {
		return nil, err
	}
	return values, untilWaiting(c[id-1].Addr, topics.in, timers)
}

// fillTimers sends timers to the leader of a relay partition, and returns what they cost there.
func fillTimers(b *runner.Bench, leader *harness.Broker, topic string, timers int) (results.Values, error) {
	heapBefore, err := process.LiveHeap(leader)
	if err != nil {
		return nil, err
	}
	residentBefore := leader.Memory("VmRSS")
	cpu, err := runner.Cluster{leader}.Spent(func() error {
		if err := sendTimers(leader.Addr, topic, timers); err != nil {
			return err
		}
		return untilWaiting(leader.Addr, topic, timers)
	})
	if err != nil {
		return nil, err
	}
	time.Sleep(2 * b.Scale.TimerDelay) // an idle leader drops its cache of records after a second
	resident := leader.Memory("VmRSS")
	heap, err := process.LiveHeap(leader)
	return results.Values{
		results.CPUToAccept: cpu.Seconds(), heapPerTimer: (heap - heapBefore) / float64(timers),
		residentPerTimer: float64(resident-residentBefore) / float64(timers),
	}, err
}

// sendTimers sends timers that are due in one to two days. Their values are small, so that three
// replicas of 10 million fit into the page cache.
func sendTimers(addr, topic string, timers int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(workload.SmallBatch))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Admin)
	defer cancel()
	const day = 24 * 60 * 60 * 1000
	value := make([]byte, 16)
	first := kgo.AbortingFirstErrPromise(client)
	for i := range timers {
		headers := []kgo.RecordHeader{numberHeader("relay.id", int64(i)), numberHeader("relay.delay.ms", day+rand.Int64N(day))}
		client.Produce(ctx, &kgo.Record{Value: value, Headers: headers}, first.Promise())
	}
	if err := client.Flush(ctx); err != nil {
		return err
	}
	return first.Err()
}

// passOne sends a message without a delay, and waits until it is forwarded.
func passOne(addr string, topics relayTopics, values [][]byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	if err := (relayLoad{messages: 1, senders: 1, batch: 1}).send(ctx, addr, topics.in, 0, values); err != nil {
		return err
	}
	_, err := receiveAll(ctx, addr, topics.targets[0], 1)
	return err
}

func leaderID(addr, topic string) (id int, err error) {
	err = setup.WithAdmin(addr, func(ctx context.Context, admin *kadm.Client) error {
		topics, err := admin.ListTopics(ctx, topic)
		if id = int(topics[topic].Partitions[0].Leader); err == nil && id <= 0 {
			err = fmt.Errorf("%s has no leader", topic)
		}
		return err
	})
	return id, err
}

// untilWaiting waits until the leader of a relay partition has read its log. It fails if the number
// of waiting timers is then not want.
func untilWaiting(leader, topic string, want int) error {
	w, err := wire.Dial(leader)
	if err != nil {
		return err
	}
	defer w.Close()
	var status relayProgress
	ended := poll.Within(timeout.Load).Every(20 * time.Millisecond).Reaches(func() bool {
		status, err = askProgress(w, topic)
		return err != nil || status == relayProgress{State: "running", Waiting: want}
	})
	if !ended {
		return fmt.Errorf("%s has the status %+v, want %d waiting timers", topic, status, want)
	}
	return err
}

// relayProgress is a part of the status of a relay partition.
type relayProgress struct {
	State           string
	Waiting, Unread int
}

// askProgress asks for the status of a topic's only partition.
func askProgress(w *wire.Conn, topic string) (relayProgress, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{"gracchus.relay.status"},
	}}
	response, err := w.Ask(request)
	if err != nil {
		return relayProgress{}, err
	}
	configs := response.(*kmsg.DescribeConfigsResponse).Resources[0].Configs
	var partitions []relayProgress
	if len(configs) != 1 || configs[0].Value == nil || json.Unmarshal([]byte(*configs[0].Value), &partitions) != nil || len(partitions) != 1 {
		return relayProgress{}, fmt.Errorf("the leader of %s does not report its status", topic)
	}
	return partitions[0], nil
}
