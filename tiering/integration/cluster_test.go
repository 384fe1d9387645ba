package integration

import (
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

const (
	storeHost    = "store"
	storeAddress = "127.0.0.1:9000" // in the simulated network
	// tierLimit is how long uploads and deletions may take after the last fault. A request may have to time out first.
	tierLimit = 3 * time.Minute
)

// tieredCluster is a simulation of brokers and an S3 server.
type tieredCluster struct {
	*simulator.Cluster
	store     *buckettest.Server
	stopStore func()
}

func newTieredCluster(t *testing.T, brokers int, seed uint64, logger *slog.Logger, more map[string]string) *tieredCluster {
	properties := map[string]string{
		"replica.lag.time.max.ms": "3000", "replica.socket.timeout.ms": "2000", "request.timeout.ms": "5000",
		"controlled.shutdown.retry.backoff.ms": "500", "transaction.state.log.num.partitions": "1",
		"log.initial.task.delay.ms": "100", "log.retention.check.interval.ms": "700", "remote.log.manager.task.interval.ms": "500",

		"gracchus.remote.url":                                  "s3://" + buckettest.Bucket,
		"rsm.config.storage.s3.endpoint.url":                   "http://" + storeAddress,
		"rsm.config.storage.s3.region":                         buckettest.Region,
		"rsm.config.storage.s3.path.style.access.enabled":      "true",
		"rsm.config.storage.aws.access.key.id":                 buckettest.AccessKeyID,
		"rsm.config.storage.aws.secret.access.key":             buckettest.SecretAccessKey,
		"rlmm.config.remote.log.metadata.topic.num.partitions": "2",
	}
	maps.Copy(properties, more)
	s := &tieredCluster{
		Cluster: simulator.New(t, simulator.Config{Brokers: brokers, Seed: seed, Logger: logger, Properties: properties}),
		store:   buckettest.New(),
	}
	s.StartNodes()
	listener, err := s.Net.Process(storeHost).Listen(storeAddress)
	if err != nil {
		t.Fatal(err)
	}
	s.stopStore = s.store.Serve(listener)
	s.Watched = append(simulator.MainPartitions(), simulator.Partitions(metadataTopic, 2)...)
	for _, b := range s.Nodes {
		s.Within(simulator.StartLimit, b.Name()+" runs", func() bool { return b.Broker() != nil })
	}
	return s
}

func (s *tieredCluster) close() {
	s.Cluster.Close()
	s.stopStore()
}

// storeFaults are the faults of the S3 server, and of the links to it.
func (s *tieredCluster) storeFaults() []simulator.Fault {
	kinds := []buckettest.Fault{
		buckettest.Away, buckettest.Busy, buckettest.Hang, buckettest.Denied, buckettest.LostResponse,
		buckettest.DamagedUpload, buckettest.Damaged, buckettest.Cut, buckettest.Stall, buckettest.Missing,
	}
	return []simulator.Fault{
		{Odds: 6, Name: "fails", Cause: func(_ *simulator.Cluster, rnd *rand.Rand) (string, func()) {
			kind, share := kinds[rnd.IntN(len(kinds))], []float64{0.3, 1}[rnd.IntN(2)]
			s.store.Inject(func(*http.Request) buckettest.Fault {
				if rnd.Float64() < share {
					return kind
				}
				return buckettest.None
			})
			return fmt.Sprintf("the store (%s, %v of the requests)", kind, share), func() { s.store.Inject(nil) }
		}},
		{Odds: 2, Name: "is slow", Cause: func(_ *simulator.Cluster, rnd *rand.Rand) (string, func()) {
			s.store.SetDelay(time.Duration(rnd.ExpFloat64() * float64(time.Second)))
			return "the store", func() { s.store.SetDelay(0) }
		}},
		{Odds: 1, Name: "is cut from the store", Cause: func(_ *simulator.Cluster, rnd *rand.Rand) (string, func()) {
			name := s.RandomNode(rnd).Name()
			return name, s.Cut([2]string{name, storeHost}, [2]string{storeHost, name})
		}},
	}
}

// objects returns the keys of the topic's objects and unfinished uploads.
func (s *tieredCluster) objects() []string {
	return slices.DeleteFunc(append(s.store.Keys(), s.store.Uploads()...), func(key string) bool { return !strings.HasPrefix(key, simulator.MainTopic+"-") })
}

// statusOf returns the leader's report on a partition.
func (s *tieredCluster) statusOf(partition int32) tierstatus.Partition {
	for _, b := range s.Nodes {
		if running := b.Broker(); running != nil {
			for _, p := range running.Parts().Tiering.Manager.Status(simulator.MainTopic) {
				if p.Partition == partition {
					return p
				}
			}
		}
	}
	return tierstatus.Partition{Loading: true, Start: -1}
}

// leftDisks waits until these brokers have deleted an offset of a partition from their disks. Their logs must still
// start at 0, with all epochs.
func (s *tieredCluster) leftDisks(partition int32, offset int64, brokers ...*simulator.Node) bool {
	lags := func(b *simulator.Node) bool {
		log := b.MainLog(partition)
		return log == nil || log.LocalStartOffset() <= offset || log.StartOffset() != 0 || log.Tier.LacksEpochs()
	}
	if s.Within(tierLimit, fmt.Sprintf("offset %d of partition %d is only remote", offset, partition), func() bool { return !slices.ContainsFunc(brokers, lags) }) {
		return true
	}
	for _, b := range brokers {
		if log := b.MainLog(partition); log != nil {
			s.Note("%s: start %d, local start %d, uploaded %d, %+v, %+v", b.Name(), log.StartOffset(), log.LocalStartOffset(), log.Tier.Uploaded(), log.Tier.Lineage(), log.Tier.Backlog())
		}
	}
	return false
}

// deleteTopic begins the deletion of the topic.
func (s *tieredCluster) deleteTopic() bool {
	w := s.NewWire()
	defer w.Close()
	s.Watched = s.Watched[simulator.MainPartitionCount:]
	return s.Within(time.Minute, "the deletion is accepted", func() bool {
		return slices.ContainsFunc(s.Nodes, func(b *simulator.Node) bool {
			resp, err := w.Ask(b.ID, &kmsg.DeleteTopicsRequest{TopicNames: []string{simulator.MainTopic}}, 3, 5*time.Second)
			return err == nil && resp.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode != kerr.NotController.Code
		})
	})
}

// emptied waits until the store has nothing of the topic.
func (s *tieredCluster) emptied() {
	if !s.WithinEvery(time.Second, tierLimit, "no object is left", func() bool { return len(s.objects()) == 0 }) {
		s.Note("the store has %q", s.objects())
	}
}
