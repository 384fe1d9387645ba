package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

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
	cpuToAccept      = "cpu s to accept them"
	leaderWorks      = "s until a new leader works"
)

// waitingScenario fills one partition with timers that have ids and random due times, and then kills
// its leader. Each turn has three new brokers.
func waitingScenario(b *bench) error {
	for i, cell := range []struct {
		name   string
		timers int
		rounds int
	}{{fewTimers, b.scale.waitingTimers / 10, b.scale.rounds}, {manyTimers, b.scale.waitingTimers, b.scale.long}} {
		b.progress.at(i, 2, cell.name)
		var turns []turn
		for _, subject := range b.builds() {
			turns = append(turns, turn{subject, func() (Values, error) { return waitingOnce(b, subject, cell.timers) }})
		}
		rounds, err := b.rounds(cell.name, cell.rounds, turns)
		if err != nil {
			return err
		}
		b.add(Cell{Name: cell.name, Rounds: rounds})
	}
	return nil
}

func waitingOnce(b *bench, subject string, timers int) (Values, error) {
	c, err := b.startCluster(subject, fmt.Sprintf("zookeeper.session.timeout.ms=%d", b.scale.session.Milliseconds()), "metrics.listener=127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	defer c.destroy()
	topics, err := createRelay(b, c, 1, map[string]string{"gracchus.relay.max.pending": strconv.Itoa(2 * timers)})
	if err != nil {
		return nil, err
	}
	id, err := leaderID(c.addr(), topics.in)
	if err != nil {
		return nil, err
	}
	release, err := backFreeMemory(int64(timers)*bytesPerTimer + b.scale.spare)
	if err != nil {
		return nil, err
	}
	defer release()
	values, err := fillTimers(b, c[id-1], topics.in, timers)
	if err != nil {
		return nil, err
	}
	if err := c.allInSync(topics.in); err != nil {
		return nil, err
	}
	c[id-1].Kill()
	rest := c.without(id)
	if err := c.untilLedByOthers(failoverLimit, []string{topics.in}, id); err != nil {
		return nil, err
	}
	elected := time.Now()
	if err := c.untilLedByOthers(failoverLimit, topics.targets, id); err != nil {
		return nil, err
	}
	if err := passOne(rest.addr(), topics, b.payload.values(messageBytes)); err != nil {
		return nil, err
	}
	values[leaderWorks] = time.Since(elected).Seconds()
	if id, err = leaderID(rest.addr(), topics.in); err != nil {
		return nil, err
	}
	return values, untilWaiting(c[id-1].Addr, topics.in, timers)
}

// fillTimers sends timers to the leader of a relay partition, and returns what they cost there.
func fillTimers(b *bench, leader *harness.Broker, topic string, timers int) (Values, error) {
	heapBefore, err := liveHeap(leader)
	if err != nil {
		return nil, err
	}
	residentBefore := leader.Memory("VmRSS")
	cpu, err := cluster{leader}.spent(func() error {
		if err := sendTimers(leader.Addr, topic, timers); err != nil {
			return err
		}
		return untilWaiting(leader.Addr, topic, timers)
	})
	if err != nil {
		return nil, err
	}
	time.Sleep(2 * b.scale.timerDelay) // an idle leader drops its cache of records after a second
	resident := leader.Memory("VmRSS")
	heap, err := liveHeap(leader)
	return Values{
		cpuToAccept: cpu.Seconds(), heapPerTimer: (heap - heapBefore) / float64(timers),
		residentPerTimer: float64(resident-residentBefore) / float64(timers),
	}, err
}

// sendTimers sends timers that are due in one to two days. Their values are small, so that three
// replicas of 10 million fit into the page cache.
func sendTimers(addr, topic string, timers int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(smallBatch))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), adminLimit)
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
	ctx, cancel := context.WithTimeout(context.Background(), loadLimit)
	defer cancel()
	if err := (relayLoad{messages: 1, senders: 1, batch: 1}).send(ctx, addr, topics.in, 0, values); err != nil {
		return err
	}
	_, err := receiveAll(ctx, addr, topics.targets[0], 1)
	return err
}

func leaderID(addr, topic string) (id int, err error) {
	err = withAdmin(addr, func(ctx context.Context, admin *kadm.Client) error {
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
	w, err := dial(leader)
	if err != nil {
		return err
	}
	defer w.close()
	var status relayProgress
	ended := poll.Within(loadLimit).Every(20 * time.Millisecond).Reaches(func() bool {
		status, err = w.relayProgress(topic)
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

// relayProgress asks for the status of a topic's only partition.
func (w *wire) relayProgress(topic string) (relayProgress, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{"gracchus.relay.status"},
	}}
	response, err := w.ask(request)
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

// liveHeap returns the bytes of a broker's heap after a garbage collection. A broker has no command
// for a collection, so liveHeap causes garbage: it asks for the metadata of topics that do not exist.
func liveHeap(broker *harness.Broker) (float64, error) {
	w, err := dial(broker.Addr)
	if err != nil {
		return 0, err
	}
	defer w.close()
	request := kmsg.NewPtrMetadataRequest()
	for i := range 2000 {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: new(fmt.Sprintf("%0200d", i))})
	}
	url := metricsURL(broker)
	const collections, heap = "go_gc_duration_seconds_count", "go_memstats_heap_alloc_bytes"
	before, err := scrape(url)
	if err != nil {
		return 0, err
	}
	// The first collection may have begun earlier, and pools keep their buffers for two.
	for deadline := time.Now().Add(loadLimit); time.Now().Before(deadline); {
		if _, err := w.ask(request); err != nil {
			return 0, err
		}
		now, err := scrape(url)
		if err != nil {
			return 0, err
		}
		if now[collections] >= before[collections]+3 {
			time.Sleep(100 * time.Millisecond) // garbage counts until it is swept
			now, err = scrape(url)
			return now[heap], err
		}
	}
	return 0, fmt.Errorf("the broker has not collected garbage within %v", loadLimit)
}

func metricsURL(broker *harness.Broker) string {
	return broker.WaitFor(`msg=ready.*(http://[\d.:]+)`, loadLimit)[1] + "/metrics"
}

// scrape returns a broker's metrics without labels.
func scrape(url string) (map[string]float64, error) {
	response, err := http.Get(url)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	all := map[string]float64{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if v, err := strconv.ParseFloat(value, 64); err == nil {
			all[name] = v
		}
	}
	return all, err
}
