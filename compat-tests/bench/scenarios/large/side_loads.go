package large

import (
	"bufio"
	"bytes"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/classic"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

const (
	missingLags   = "missing lags"
	scrapeSeconds = "s for the slowest scrape"
)

// sideLoad is a load of other clients on the leader of the measured producer.
type sideLoad struct {
	name    string
	clients int
	batch   int // bytes of the measured producer's record; 0 means workload.LatencyValue
	// start prepares the load, and starts its clients. If finish is not nil, it adds figures after the clients have stopped.
	start func(c *sideCluster, clients *sideClients, n int) (finish func(results.Values) error, err error)
	// scrapes are left out for Kafka, which has no lags among its metrics. They have no case with ten times the clients.
	scrapes bool
}

// The sizes of the loads, before runner.LargeSizes.fewer divides them.
const (
	backlogPartitions     = 500
	sessionlessPartitions = 1000
	sessionPartitions     = 5000
	scrapedOffsets        = 400_000
)

// competingBatch is so large that a request needs memory from the same budget as those of the slow producers.
const competingBatch = 64 << 10

// sideLoads has the restart of a follower late, because that leaves a JVM cold.
func sideLoads(s runner.LargeSizes) []sideLoad {
	of := func(partitions int) string { return " of " + format.Counted(partitions/s.Fewer) + " partitions" }
	return []sideLoad{
		{name: "slow consumers" + of(backlogPartitions), clients: 3, start: readBacklog},
		{name: "idle consumers" + of(sessionlessPartitions) + " without sessions", clients: max(1, 150/s.Fewer), start: idleWithoutSessions},
		{name: "slow producers", clients: max(1, 170/s.Fewer), start: produceSlowly, batch: competingBatch},
		{name: "idle consumers" + of(sessionPartitions) + " and a restarted follower", clients: max(1, 50/s.Fewer), start: fillSessions},
		{name: "scraper of " + format.Counted(scrapedOffsets/s.Fewer) + " offsets", clients: 1, start: scrapeLags, scrapes: true},
	}
}

func (l sideLoad) caseName(clients int) string {
	return fmt.Sprintf("a producer beside %s %s", format.Counted(clients), l.name)
}

// readBacklog lets each client fetch the same records again and again, at 5 MB/s.
func readBacklog(c *sideCluster, clients *sideClients, n int) (func(results.Values) error, error) {
	const batchBytes = 100_000 // a response with a batch of each partition has nearly the 50 MiB that a consumer allows
	partitions := backlogPartitions / c.b.Scale.Large.Fewer
	topic, err := c.createLed(partitions, 1)
	if err != nil {
		return nil, err
	}
	batch := wire.BatchOfOne(make([]byte, batchBytes))
	for partition := range partitions {
		if err := c.leader.Produce(topic.name, int32(partition), batch); err != nil {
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

func idleWithoutSessions(c *sideCluster, clients *sideClients, n int) (func(results.Values) error, error) {
	request, err := c.checkedFetch(c.wide, sessionlessPartitions/c.b.Scale.Large.Fewer)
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
func produceSlowly(c *sideCluster, clients *sideClients, n int) (func(results.Values) error, error) {
	topic, err := c.createLed(1, 1)
	if err != nil {
		return nil, err
	}
	batch := wire.BatchOfOne(make([]byte, 1e6))
	if err := c.leader.Produce(topic.name, 0, batch); err != nil {
		return nil, err
	}
	frame := frameOf(wire.ProduceRequest(topic.name, 0, batch))
	for i := range n {
		clients.add(sideClient{request: frame, sendRate: 100e3, headStart: len(frame) * i / n, delay: spreadOut(i, n)})
	}
	return func(results.Values) error { return setup.DeleteTopics(c.Addr(), topic.name) }, nil
}

// fillSessions lets consumers open their sessions while a follower is away.
func fillSessions(c *sideCluster, clients *sideClients, n int) (func(results.Values) error, error) {
	request, err := c.checkedFetch(c.wide, sessionPartitions/c.b.Scale.Large.Fewer)
	if err != nil {
		return nil, err
	}
	request.SessionEpoch = 0
	frame := frameOf(request)
	last := len(c.Cluster) - 1
	c.Cluster[last].StopCleanly(c.b)
	for i := range n {
		clients.add(sideClient{request: frame, wantsSession: true, delay: spreadOut(i, n)})
	}
	time.Sleep(c.b.Scale.Idle / 2)
	c.Cluster[last] = c.b.Launch(c.subject, c.Cluster[last].Options)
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
	response, err := c.leader.Ask(request)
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
func scrapeLags(c *sideCluster, clients *sideClients, _ int) (func(results.Values) error, error) {
	offsets := scrapedOffsets / c.b.Scale.Large.Fewer
	if err := c.commitOnLeader(offsets / classic.LoadPartitions); err != nil {
		return nil, err
	}
	url := process.MetricsURL(c.Cluster[0])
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
	return func(values results.Values) error {
		values[missingLags], values[scrapeSeconds] = float64(offsets-fewest), slowest.Seconds()
		return failed
	}, nil
}

// commitOnLeader lets some groups whose coordinator is the leader commit offsets.
func (c *sideCluster) commitOnLeader(groups int) error {
	topic := c.b.Topic()
	if err := setup.CreateTopics(c.Addr(), classic.LoadPartitions, topic); err != nil {
		return err
	}
	if err := c.UntilLed(topic); err != nil {
		return err
	}
	coordinated, err := byCoordinator(c.Cluster, setup.Numbered("lagging", 10*groups))
	if err != nil {
		return err
	}
	return classic.CommitAll(c.Addr(), topic, coordinated[0][:groups])
}

func countLags(url string) (lags int, err error) {
	// A client that accepts gzip would measure the compression, too.
	client := http.Client{Timeout: timeout.Response, Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}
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
