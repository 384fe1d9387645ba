package main

import (
	"bufio"
	"bytes"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	missingLags   = "missing lags"
	scrapeSeconds = "s for the slowest scrape"
)

// sideLoad is a load of other clients on the leader of the measured producer.
type sideLoad struct {
	name    string
	clients int
	batch   int // bytes of the measured producer's record; 0 means latencyValue
	// start prepares the load, and starts its clients. If finish is not nil, it adds figures after the clients have stopped.
	start func(c *sideCluster, clients *sideClients, n int) (finish func(Values) error, err error)
	// scrapes are left out for Kafka, which has no lags among its metrics. They have no case with ten times the clients.
	scrapes bool
}

// The sizes of the loads, before largeSizes.fewer divides them.
const (
	backlogPartitions     = 500
	sessionlessPartitions = 1000
	sessionPartitions     = 5000
	scrapedOffsets        = 400_000
)

// competingBatch is so large that a request needs memory from the same budget as those of the slow producers.
const competingBatch = 64 << 10

// sideLoads has the restart of a follower late, because that leaves a JVM cold.
func (s largeSizes) sideLoads() []sideLoad {
	of := func(partitions int) string { return " of " + counted(partitions/s.fewer) + " partitions" }
	return []sideLoad{
		{name: "slow consumers" + of(backlogPartitions), clients: 3, start: readBacklog},
		{name: "idle consumers" + of(sessionlessPartitions) + " without sessions", clients: max(1, 150/s.fewer), start: idleWithoutSessions},
		{name: "slow producers", clients: max(1, 170/s.fewer), start: produceSlowly, batch: competingBatch},
		{name: "idle consumers" + of(sessionPartitions) + " and a restarted follower", clients: max(1, 50/s.fewer), start: fillSessions},
		{name: "scraper of " + counted(scrapedOffsets/s.fewer) + " offsets", clients: 1, start: scrapeLags, scrapes: true},
	}
}

func (l sideLoad) caseName(clients int) string {
	return fmt.Sprintf("a producer beside %s %s", counted(clients), l.name)
}

// readBacklog lets each client fetch the same records again and again, at 5 MB/s.
func readBacklog(c *sideCluster, clients *sideClients, n int) (func(Values) error, error) {
	const batchBytes = 100_000 // a response with a batch of each partition has nearly the 50 MiB that a consumer allows
	partitions := backlogPartitions / c.b.scale.large.fewer
	topic, err := c.createLed(partitions, 1)
	if err != nil {
		return nil, err
	}
	batch := batchOfOne(make([]byte, batchBytes))
	for partition := range partitions {
		if err := c.leader.produce(topic.name, int32(partition), batch); err != nil {
			return nil, err
		}
	}
	request, err := c.checkedFetch(topic, partitions)
	if err != nil {
		return nil, err
	}
	frame := frameOf(request)
	for i := range n {
		clients.add(sideClient{request: frame, readRate: 5e6, delay: spreadOut(i, n)})
	}
	return nil, nil
}

func idleWithoutSessions(c *sideCluster, clients *sideClients, n int) (func(Values) error, error) {
	request, err := c.checkedFetch(c.wide, sessionlessPartitions/c.b.scale.large.fewer)
	if err != nil {
		return nil, err
	}
	frame := frameOf(request)
	for i := range n {
		clients.add(sideClient{request: frame, delay: spreadOut(i, n)})
	}
	return nil, nil
}

// produceSlowly lets each client send batches of 1 MB at 100 kB/s. The clients begin at different places of their first request.
func produceSlowly(c *sideCluster, clients *sideClients, n int) (func(Values) error, error) {
	topic, err := c.createLed(1, 1)
	if err != nil {
		return nil, err
	}
	batch := batchOfOne(make([]byte, 1e6))
	if err := c.leader.produce(topic.name, 0, batch); err != nil {
		return nil, err
	}
	frame := frameOf(produceRequest(topic.name, 0, batch))
	for i := range n {
		clients.add(sideClient{request: frame, sendRate: 100e3, headStart: len(frame) * i / n, delay: spreadOut(i, n)})
	}
	return func(Values) error { return deleteTopics(c.addr(), topic.name) }, nil
}

// fillSessions lets consumers open their sessions while a follower is away.
func fillSessions(c *sideCluster, clients *sideClients, n int) (func(Values) error, error) {
	request, err := c.checkedFetch(c.wide, sessionPartitions/c.b.scale.large.fewer)
	if err != nil {
		return nil, err
	}
	request.SessionEpoch = 0
	frame := frameOf(request)
	last := len(c.cluster) - 1
	c.cluster[last].StopCleanly(c.b)
	for i := range n {
		clients.add(sideClient{request: frame, wantsSession: true, delay: spreadOut(i, n)})
	}
	time.Sleep(c.b.scale.idle / 2)
	c.cluster[last] = c.b.launch(c.subject, c.cluster[last].Options)
	return nil, c.untilInSync(c.near.name, c.wide.name)
}

// spreadOut returns when client i of n begins, so that the requests of idle clients do not all come at the same moment.
func spreadOut(i, n int) time.Duration {
	return 500 * time.Millisecond * time.Duration(i) / time.Duration(n)
}

// checkedFetch returns a fetch from the beginning of a topic's first partitions. It tries the fetch, because the clients
// do not look at the responses.
func (c *sideCluster) checkedFetch(topic ledTopic, partitions int) (*kmsg.FetchRequest, error) {
	t := kmsg.FetchRequestTopic{TopicID: topic.id}
	for i := range partitions {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.PartitionMaxBytes = int32(i), 1<<20
		t.Partitions = append(t.Partitions, p)
	}
	request := consumerFetch()
	request.Topics = append(request.Topics, t)
	response, err := c.leader.ask(request)
	if err != nil {
		return nil, err
	}
	topics := response.(*kmsg.FetchResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != partitions {
		return nil, fmt.Errorf("a fetch of %s got other partitions", topic.name)
	}
	for _, p := range topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return nil, fmt.Errorf("fetch %s-%d: %w", topic.name, p.Partition, err)
		}
	}
	return request, nil
}

// scrapeLags gives the leader all offsets, for a topic that all brokers lead. It pauses for two seconds after each scrape.
func scrapeLags(c *sideCluster, clients *sideClients, _ int) (func(Values) error, error) {
	offsets := scrapedOffsets / c.b.scale.large.fewer
	if err := c.commitOnLeader(offsets / loadPartitions); err != nil {
		return nil, err
	}
	url := metricsURL(c.cluster[0])
	fewest := math.MaxInt
	var slowest time.Duration
	var failed error
	clients.running.Go(func() {
		for more := true; more && failed == nil; more = sleepUnlessDone(clients.ctx, 2*time.Second) {
			begin := time.Now()
			var lags int
			lags, failed = countLags(url)
			fewest, slowest = min(fewest, lags), max(slowest, time.Since(begin))
			clients.responses.Add(1)
		}
	})
	return func(values Values) error {
		values[missingLags], values[scrapeSeconds] = float64(offsets-fewest), slowest.Seconds()
		return failed
	}, nil
}

// commitOnLeader lets some groups whose coordinator is the leader commit offsets.
func (c *sideCluster) commitOnLeader(groups int) error {
	topic := c.b.topic()
	if err := createTopics(c.addr(), loadPartitions, topic); err != nil {
		return err
	}
	if err := c.untilLed(topic); err != nil {
		return err
	}
	coordinated, err := c.byCoordinator(groupNames("lagging", 10*groups))
	if err != nil {
		return err
	}
	return commitAll(c.addr(), topic, coordinated[0][:groups])
}

func countLags(url string) (lags int, err error) {
	// A client that accepts gzip would measure the compression, too.
	client := http.Client{Timeout: answerLimit, Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}
	response, err := client.Get(url)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("%s: %s", url, response.Status)
	}
	lines := bufio.NewScanner(response.Body)
	lines.Buffer(make([]byte, 256<<10), 1<<20)
	for lines.Scan() {
		if bytes.HasPrefix(lines.Bytes(), []byte("kafka_consumergroup_lag{")) {
			lags++
		}
	}
	return lags, lines.Err()
}
