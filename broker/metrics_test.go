package broker_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/group"
)

// After known traffic the metrics of a broker have the right values.
func TestMetricsInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, map[string]string{"offsets.topic.num.partitions": "1"})
		defer simulator.Stop(t, b)
		c := h.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer c.Close()
		simulator.CreateTopic(t, c, "t", 2, map[string]string{"max.message.bytes": "1000"})
		simulator.CreateTopic(t, c, "compacted", 1, map[string]string{"cleanup.policy": "compact"})
		simulator.Produce(t, c, "t", 2, "a", "b", "c")
		for _, refused := range []*kgo.Record{
			{Topic: "t", Value: make([]byte, 2000)},
			{Topic: "compacted", Value: []byte("no key")},
		} {
			if err := c.ProduceSync(t.Context(), refused).FirstErr(); err == nil {
				t.Fatalf("a record for %s was accepted", refused.Topic)
			}
		}
		simulator.Consume(t, h, "t", 0, 3)
		findCoordinator(t, c, "g")
		expectOffset(t, b, "g", "t", -1) // it has loaded
		if err := commitOffset(b, "g", "t", 1); err != nil {
			t.Fatal(err)
		}
		s := simulator.Scrape(t, b)
		s.Expect(t, `
			kafka_server_brokertopicmetrics_messagesin_total{topic="t"} 6
			kafka_server_brokertopicmetrics_totalproducerequests_total{topic="t"} 7
			kafka_server_brokertopicmetrics_failedproducerequests_total{topic="t"} 0
			kafka_server_brokertopicmetrics_failedproducerequests_total{topic="compacted"} 1
			kafka_server_brokertopicmetrics_nokeycompactedtopicrecords_total 1
			kafka_server_replicamanager_leadercount 4
			kafka_server_replicamanager_partitioncount 4
			kafka_server_replicamanager_underreplicatedpartitions 0
			kafka_server_replicamanager_atminisrpartitioncount 4
			kafka_cluster_partition_replicascount{partition="1",topic="t"} 1
			kafka_log_log_logendoffset{partition="0",topic="t"} 3
			kafka_log_log_logstartoffset{partition="0",topic="t"} 0
			kafka_log_log_numlogsegments{partition="0",topic="t"} 1
			kafka_log_logmanager_offlinelogdirectorycount 0
			kafka_log_logmanager_logdirectoryoffline{logDirectory="/a"} 0
			kafka_controller_kafkacontroller_activecontrollercount 1
			kafka_controller_kafkacontroller_offlinepartitionscount 0
			kafka_controller_kafkacontroller_globaltopiccount 3
			kafka_controller_kafkacontroller_globalpartitioncount 4
			kafka_coordinator_group_groupmetadatamanager_numgroups 1
			kafka_coordinator_group_groupmetadatamanager_numgroupsempty 1
			kafka_coordinator_group_groupmetadatamanager_numoffsets 1
			kafka_consumergroup_members{consumergroup="g"} 0
			kafka_consumergroup_current_offset{consumergroup="g",partition="0",topic="t"} 1
			kafka_consumergroup_lag{consumergroup="g",partition="0",topic="t"} 2
			kafka_consumergroup_lag_sum{consumergroup="g",topic="t"} 2
			kafka_topic_partitions{topic="t"} 2
			kafka_topic_partition_current_offset{partition="1",topic="t"} 3
			kafka_topic_partition_leader{partition="1",topic="t"} 1
			kafka_brokers 1
			kafka_server_kafkaserver_brokerstate 3
			kafka_server_sessionexpirelistener_zookeepersyncconnects_total 1
			gracchus_oldest_open_transaction_age_seconds 0
		`)
		s.ExpectEqualSums(t, `kafka_server_brokertopicmetrics_bytesin_total\{topic="t"\}`, `kafka_log_log_size\{.*topic="t"\}`)
		s.ExpectEqualSums(t, `kafka_server_brokertopicmetrics_bytesout_total\{topic="t"\}`, `kafka_log_log_size\{partition="0",topic="t"\}`)
		s.ExpectEqualSums(t, `kafka_server_brokertopicmetrics_messagesin_total`, `kafka_server_brokertopicmetrics_messagesin_total\{.*\}`)
		if rejected := s.Values[`kafka_server_brokertopicmetrics_bytesrejected_total{topic="t"}`]; rejected < 2000 {
			t.Errorf("%v bytes were rejected, want at least 2000", rejected)
		}
	})
}

// A transaction that stays open is the oldest one, and keeps records from consumers.
func TestOpenTransactionMetricsInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, map[string]string{"transaction.state.log.num.partitions": "1"})
		defer simulator.Stop(t, b)
		c := h.Client(t, kgo.TransactionalID("x"))
		defer c.Close()
		simulator.CreateTopic(t, c, "t", 1, nil)
		if err := c.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		simulator.Produce(t, c, "t", 1, "a", "b")
		time.Sleep(7 * time.Second)
		s := simulator.Scrape(t, b)
		s.Expect(t, `kafka_cluster_partition_laststableoffsetlag{partition="0",topic="t"} 2
			kafka_server_replicamanager_produceridcount 1`)
		if age := s.Values["gracchus_oldest_open_transaction_age_seconds"]; age < 7 || age > 8 {
			t.Errorf("the age of the transaction is %v s, want 7", age)
		}
		if err := c.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		simulator.Scrape(t, b).Expect(t, `kafka_cluster_partition_laststableoffsetlag{partition="0",topic="t"} 0
			gracchus_oldest_open_transaction_age_seconds 0`)
	})
}

// Sums over all brokers of a cluster are right: what concerns the whole cluster comes from one broker
// only.
func TestClusterMetricsInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := simulator.NewHostZooKeeper(t, simulator.NewHost())
		z.Start()
		defer z.Stop()
		hosts, brokers := map[int32]*simulator.Host{}, map[int32]*simulator.Broker{}
		for id := int32(1); id <= 3; id++ {
			hosts[id] = z.Host.Neighbour()
			properties := simulator.MemberProperties(int(id))
			properties["replica.lag.time.max.ms"] = "3000"
			brokers[id] = hosts[id].Start(t, properties)
		}
		synctest.Wait() // all have heard of the last one, and give it a partition
		c := hosts[1].Client(t, kgo.SeedBrokers(simulator.MemberAddress(1)), kgo.RequiredAcks(kgo.AllISRAcks()))
		defer c.Close()
		simulator.CreateTopicWithReplicas(t, c, 3, "t", 3, map[string]string{"min.insync.replicas": "2"})
		simulator.Produce(t, c, "t", 3, "a", "b", "c", "d", "e")
		coordinator := findCoordinator(t, c, "g")
		expectOffset(t, brokers[coordinator], "g", "t", -1) // it has loaded
		commit := &group.Commit{Group: "g", Generation: group.NoGeneration}
		for p := range int32(3) {
			commit.Offsets = append(commit.Offsets, group.CommitOffset{
				Topic: "t", Partition: p, Offset: int64(p), LeaderEpoch: -1, CommitMS: group.NoTime, ExpireMS: group.NoExpiry,
			})
		}
		done := make(chan struct{})
		brokers[coordinator].Parts().Coordinators.Groups.CommitOffsets(commit, func() { close(done) })
		<-done
		time.Sleep(time.Second)

		all := func() simulator.Metrics {
			t.Helper()
			sums := simulator.Metrics{Values: map[string]float64{}, Kinds: map[string]string{}}
			for id, b := range brokers {
				for series, value := range simulator.Scrape(t, b).Values {
					_, twice := sums.Values[series]
					if cluster := regexp.MustCompile(`^kafka_(topic|consumergroup|broker)`); twice && cluster.MatchString(series) {
						t.Errorf("broker %d and another one have %s", id, series)
					}
					sums.Values[series] += value
				}
			}
			return sums
		}
		s := all()
		s.Expect(t, `
			kafka_server_brokertopicmetrics_messagesin_total{topic="t"} 15
			kafka_cluster_partition_replicascount{partition="0",topic="t"} 3
			kafka_cluster_partition_insyncreplicascount{partition="0",topic="t"} 3
			kafka_server_replicamanager_underreplicatedpartitions 0
			kafka_server_replicafetchermanager_maxlag{clientId="Replica"} 0
			kafka_controller_kafkacontroller_activecontrollercount 1
			kafka_controller_kafkacontroller_activebrokercount 3
			kafka_consumergroup_lag{consumergroup="g",partition="0",topic="t"} 5
			kafka_consumergroup_lag{consumergroup="g",partition="2",topic="t"} 3
			kafka_consumergroup_lag_sum{consumergroup="g",topic="t"} 12
			kafka_topic_partition_in_sync_replica{partition="2",topic="t"} 3
			kafka_topic_partition_under_replicated_partition{partition="2",topic="t"} 0
			kafka_brokers 3
		`)
		s.ExpectEqualSums(t, "kafka_server_brokertopicmetrics_replicationbytesin_total", "kafka_server_brokertopicmetrics_replicationbytesout_total")

		// The power of a broker fails. The others notice, and elect other leaders.
		gone := coordinator%3 + 1
		simulator.Stop(t, brokers[gone])
		delete(brokers, gone)
		time.Sleep(20 * time.Second)
		s = all()
		s.Expect(t, `
			kafka_controller_kafkacontroller_activecontrollercount 1
			kafka_controller_kafkacontroller_offlinepartitionscount 0
			kafka_cluster_partition_atminisr{partition="0",topic="t"} 1
			kafka_cluster_partition_underminisr{partition="0",topic="t"} 0
			kafka_topic_partition_under_replicated_partition{partition="0",topic="t"} 1
			kafka_consumergroup_lag_sum{consumergroup="g",topic="t"} 12
		`)
		brokers[gone] = hosts[gone].Start(t, simulator.MemberProperties(int(gone)))
		time.Sleep(10 * time.Second)
		s = all()
		s.Expect(t, `kafka_server_replicamanager_underreplicatedpartitions 0`)
		if n := s.Values["kafka_server_replicamanager_isrexpands_total"]; n < 3 {
			t.Errorf("%v in-sync sets have grown, want at least 3", n)
		}
		for _, b := range brokers {
			simulator.Stop(t, b)
		}
	})
}

// All names in the list are exported, with their kind and labels.
func TestMetricNamesInBubble(t *testing.T) {
	list, err := os.ReadFile("testdata/metrics.txt")
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, nil)
		defer simulator.Stop(t, b)
		c := h.Client(t)
		defer c.Close()
		simulator.CreateTopic(t, c, "t", 1, nil)
		simulator.Produce(t, c, "t", 1, "a")
		simulator.Consume(t, h, "t", 0, 1)
		findCoordinator(t, c, "g")
		expectOffset(t, b, "g", "t", -1) // it has loaded
		if err := commitOffset(b, "g", "t", 1); err != nil {
			t.Fatal(err)
		}
		s := simulator.Scrape(t, b)
		labels := map[string][]string{} // sorted, of the series with most labels
		label := regexp.MustCompile(`([a-zA-Z_]+)="`)
		for series := range s.Values {
			name, rest, _ := strings.Cut(series, "{")
			var names []string
			for _, m := range label.FindAllStringSubmatch(rest, -1) {
				names = append(names, m[1])
			}
			slices.Sort(names)
			if _, known := labels[name]; !known || len(names) > len(labels[name]) {
				labels[name] = names
			}
		}
		for line := range strings.Lines(string(list)) {
			if strings.HasPrefix(line, "#") {
				continue
			}
			fields := strings.Fields(line)
			name, kind, want := fields[0], fields[1], fields[2:]
			switch got, exported := labels[name]; {
			case !exported:
				t.Errorf("%s is missing", name)
			case s.Kinds[name] != kind || !slices.Equal(got, want):
				t.Errorf("%s is a %s with the labels %v, want a %s with %v", name, s.Kinds[name], got, kind, want)
			}
		}
	})
}
