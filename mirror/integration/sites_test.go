package integration

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// site is a cluster of one broker in a bubble.
type site struct {
	*testing.T
	host       *simulator.Host
	address    string
	properties map[string]string
	broker     *simulator.Broker // nil while it is down
	client     *kgo.Client
	admin      *kadm.Client
}

const sourceAddress = "127.0.0.2:9092"

func newSite(t *testing.T, h *simulator.Host, address string) *site {
	return newSiteWith(t, h, address, nil)
}

func newSiteWith(t *testing.T, h *simulator.Host, address string, properties map[string]string) *site {
	s := &site{T: t, host: h, address: address, properties: map[string]string{
		"listeners": "PLAINTEXT://" + address, "log.dirs": "/a", mirrorconfig.SourcesDir: sourcesDir(t),
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
	}}
	maps.Copy(s.properties, properties)
	s.start()
	t.Cleanup(s.stop)
	return s
}

// newClusterSites returns a source, and two brokers of one target cluster by their ids. The target also gets the properties.
func newClusterSites(t *testing.T, properties map[string]string) (source *site, members map[int32]*site) {
	h := simulator.NewHost()
	source = newSite(t, h.Neighbour(), sourceAddress)
	return source, newMembers(t, h, properties)
}

// newMembers starts ZooKeeper on a host, and two brokers beside it.
func newMembers(t *testing.T, h *simulator.Host, properties map[string]string) map[int32]*site {
	z := simulator.NewHostZooKeeper(t, h)
	z.Start()
	t.Cleanup(z.Stop)
	members := map[int32]*site{}
	for id := 1; id <= 2; id++ {
		s := &site{T: t, host: z.Host.Neighbour(), address: simulator.MemberAddress(id), properties: simulator.MemberProperties(id)}
		s.properties["log.dirs"] = "/a"
		s.properties[mirrorconfig.SourcesDir] = sourcesDir(t)
		maps.Copy(s.properties, properties)
		s.start()
		t.Cleanup(s.stop)
		members[int32(id)] = s
	}
	for _, s := range members {
		poll.Until(t, "a member knows both brokers", func() bool { return len(s.broker.Parts().View.Snapshot().Brokers()) == len(members) })
	}
	return members
}

// sourcesDir returns a folder in which the mirror "old" leads to sourceAddress.
func sourcesDir(t *testing.T) string {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "old.properties"), []byte("bootstrap.servers="+sourceAddress), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// withSites runs a test with a source that has the topic t, and a target without a mirror.
func withSites(t *testing.T, configs map[string]string, test func(t *testing.T, source, target *site)) {
	withSitesOf(t, nil, configs, test)
}

// withSitesOf is withSites for brokers with these properties.
func withSitesOf(t *testing.T, properties, configs map[string]string, test func(t *testing.T, source, target *site)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		source := newSiteWith(t, h.Neighbour(), sourceAddress, properties)
		simulator.CreateTopic(t, source.client, "t", 1, configs)
		test(t, source, newSiteWith(t, h, simulator.HostAddress, properties))
	})
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) start() {
	s.broker = s.host.Start(s.T, s.properties)
	s.client = s.host.Client(s.T, kgo.SeedBrokers(s.address))
	s.admin = kadm.NewClient(s.client)
}

func (s *site) stop() {
	if s.broker != nil {
		s.client.Close()
		simulator.Stop(s.T, s.broker)
		s.broker = nil
	}
}

// continueOn starts the site again on another state of its host.
func (s *site) continueOn(h *simulator.Host) {
	s.stop()
	s.host = h
	s.start()
}

func (s *site) losePower() { s.continueOn(s.host.AfterPowerLoss(s.T, rand.New(rand.NewPCG(1, 1)))) }

// rounds lets enough time pass for everything to follow.
func rounds() { time.Sleep(12 * time.Second) }

// follow creates the mirror "old" for the topics that begin with t.
func (s *site) follow(source *site, settings ...string) {
	s.Helper()
	all := map[string]string{mirrorconfig.Topics: "t.*", mirrorconfig.ClusterID: source.broker.Info().ClusterID}
	for pair := range slices.Chunk(settings, 2) {
		all[pair[0]] = pair[1]
	}
	s.must(mirrors.Store(s.Context(), s.client, "old", nil, all))
	rounds()
}

func (s *site) mirror() *mirrors.Mirror {
	s.Helper()
	m, err := mirrors.Find(s.Context(), s.client, "old")
	s.must(err)
	return m
}

// expect checks the state and the offsets of t-0.
func (s *site) expect(state mirrorstatus.State, start, end int64) mirrorstatus.Partition {
	s.Helper()
	p := s.mirror().Topics[0].Partitions[0]
	if p.State != state || p.Start != start || p.End != end {
		s.Fatalf("got %+v, want %s from %d to %d", p, state, start, end)
	}
	return p
}

func (s *site) switcher() *mirrors.Switch {
	return &mirrors.Switch{Command: mirrors.Command{Client: s.client, Mirror: "old", Patience: time.Minute}}
}

func (s *site) failOver() {
	s.Helper()
	_, err := s.switcher().Stop(s.Context(), func(string) bool { return true })
	s.must(err)
}

// send sends one batch to t-0. Each key is also its value.
func (s *site) send(b *record.Builder, keys ...string) (offset int64, _ error) {
	s.Helper()
	for _, key := range keys {
		b.Append(time.Now().UnixMilli(), []byte(key), []byte(key))
	}
	batch, err := b.Build()
	s.must(err)
	topic, _ := s.broker.Parts().View.Snapshot().Topic("t")
	req := kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{Topic: "t", TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}}
	resp, err := req.RequestWith(s.Context(), s.client.SeedBrokers()[0])
	s.must(err)
	return resp.Topics[0].Partitions[0].BaseOffset, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (s *site) write(keys ...string) {
	s.Helper()
	_, err := s.send(record.NewBuilder(), keys...)
	s.must(err)
}

// begin writes one record in a transaction, and leaves that open.
func (s *site) begin(id string) (*kgo.Client, error) {
	c := s.host.Client(s.T, kgo.SeedBrokers(s.address), kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	s.Cleanup(c.Close)
	defer time.AfterFunc(time.Minute, c.Close).Stop() // it would try for ever
	s.must(c.BeginTransaction())
	return c, c.ProduceSync(s.Context(), &kgo.Record{Topic: "t"}).FirstErr()
}

func (s *site) producerID(transactional *string) int64 {
	s.Helper()
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = transactional, 1000
	resp, err := req.RequestWith(s.Context(), s.client)
	s.must(err)
	s.must(kerr.ErrorForCode(resp.ErrorCode))
	return resp.ProducerID
}

func (s *site) log() *commitlog.Log {
	log, _ := s.broker.Parts().Store.Log(protocol.TopicPartition{Topic: "t"})
	return log
}

func offsetOfT(offset int64) (o kadm.Offsets) {
	o.AddOffset("t", 0, offset, -1)
	return o
}

func (s *site) trim(offset int64) error {
	results, err := s.admin.DeleteRecords(s.Context(), offsetOfT(offset))
	return cmp.Or(err, results.Error())
}

func (s *site) commit(offset int64) {
	s.Helper()
	s.must(s.admin.CommitAllOffsets(s.Context(), "g", offsetOfT(offset)))
}

func (s *site) set(name, value string) error {
	return admin.TopicResource("t").Alter(s.Context(), s.client, []admin.Property{{Name: name, Value: value}}, nil)
}

func (s *site) deleteTopic() {
	s.Helper()
	_, err := s.admin.DeleteTopic(s.Context(), "t")
	s.must(err)
}

const firstSegment = "/a/t-0/00000000000000000000.log"

func (s *site) segment() []byte {
	s.Helper()
	data, err := vfs.ReadFile(s.host.Disk, firstSegment, 1<<20)
	s.must(err)
	return data
}
