package zookeeper

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
)

type ranges = map[string]zkmeta.FeatureRange

// featureCluster has brokers that only register and watch the features.
type featureCluster struct {
	*testing.T
	server *zkmetatest.Server
	admin  *zkmeta.Client
}

const noFeatures = `{"version":2,"status":1,"features":{}}`

// withFeatureCluster runs a test in a synctest bubble. stored is the data of /feature.
func withFeatureCluster(t *testing.T, stored string, test func(*featureCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &featureCluster{T: t, server: zkmetatest.Embedded(t)}
		c.admin = c.connect()
		c.must(c.admin.Cluster.EnsurePaths(t.Context()))
		c.create(zkmeta.FeaturePath, stored)
		test(c)
	})
}

func (c *featureCluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *featureCluster) create(path, data string) {
	_, err := c.admin.Session().Do1(c.Context(), 0, session.Create(path, []byte(data), session.Persistent))
	c.must(err)
}

func (c *featureCluster) connect() *zkmeta.Client {
	s, err := session.New(session.Config{Servers: []string{"zk:1"}, SessionTimeout: time.Minute, Dial: c.server.Dial})
	c.must(err)
	c.must(s.Start(c.Context()))
	c.Cleanup(func() { s.Stop(context.Background()) })
	return zkmeta.New(s)
}

// register registers a broker that does not watch the features, like Kafka.
func (c *featureCluster) register(id int32, supported ranges) *zkmeta.Client {
	zk := c.connect()
	_, err := zk.Brokers.Register(c.Context(), zk.Session().SessionID(), zkmeta.BrokerRegistration{
		ID: id, Features: supported, Endpoints: []zkmeta.Endpoint{{Listener: "PLAINTEXT", SecurityProtocol: "PLAINTEXT", Host: "h", Port: id}},
	})
	c.must(err)
	return zk
}

func (c *featureCluster) watch(zk *zkmeta.Client, id int32) *Features {
	f := newFeatures(zk, id, slog.New(slog.DiscardHandler))
	c.must(f.Start(c.Context()))
	c.Cleanup(f.running.Stop)
	return f
}

func (c *featureCluster) start(id int32, supported ranges) *Features {
	return c.watch(c.register(id, supported), id)
}

// expect checks /feature, and what the brokers announce.
func (c *featureCluster) expect(epoch int32, levels map[string]int16, brokers ...*Features) {
	c.Helper()
	time.Sleep(time.Second) // in the bubble: until nothing more happens
	stored, version, _, err := c.admin.Cluster.Feature(c.Context(), nil)
	c.must(err)
	if version != epoch || !maps.Equal(stored.Gracchus, levels) {
		c.Errorf("/feature has %v in version %d, want %v in version %d", stored.Gracchus, version, levels, epoch)
	}
	for _, b := range brokers {
		if got := b.Finalized(); got.Epoch != int64(epoch) || !maps.Equal(got.Levels, levels) {
			c.Errorf("broker %d announces %+v, want %v in epoch %d", b.brokerID, got, levels, epoch)
		}
	}
}

func TestFeaturesFollowTheBrokers(t *testing.T) {
	withFeatureCluster(t, noFeatures, func(c *featureCluster) {
		later, all := ranges{"a": {Max: 2}, "b": {Max: 1}, "c": {Min: 2, Max: 3}}, map[string]int16{"a": 2, "b": 1, "c": 3}
		one, two := c.start(1, later), c.start(2, later)
		c.expect(1, all, one, two)
		older := c.start(3, ranges{"a": {Max: 1}, "c": {Max: 1}})
		c.expect(2, map[string]int16{"a": 1}, one, two, older)
		kafka := c.register(4, nil)
		c.expect(3, nil, one, two, older)
		c.must(older.Stop(c.Context()))
		c.expect(3, nil, one, two)
		c.must(kafka.Session().Stop(c.Context()))
		c.expect(4, all, one, two)
		c.must(one.Stop(c.Context()))
		c.expect(4, all, two)
		c.must(two.Stop(c.Context()))
		c.expect(5, nil)
	})
}

func TestFeaturesAreOffAfterAllStopAtOnce(t *testing.T) {
	withFeatureCluster(t, noFeatures, func(c *featureCluster) {
		var brokers []*Features
		for id := range int32(5) {
			brokers = append(brokers, c.start(id, ranges{"a": {Max: 1}}))
		}
		c.expect(1, map[string]int16{"a": 1}, brokers...)
		var stopping sync.WaitGroup
		for _, b := range brokers {
			stopping.Go(func() { b.Stop(c.Context()) })
		}
		stopping.Wait()
		c.expect(2, nil)
	})
}

func TestUnreadableRegistrationHasNoFeatures(t *testing.T) {
	withFeatureCluster(t, noFeatures, func(c *featureCluster) {
		b := c.start(1, ranges{"a": {Max: 1}})
		c.expect(1, map[string]int16{"a": 1}, b)
		c.create(zkmeta.BrokerIDPath(2), "{")
		c.expect(2, nil, b)
	})
}

// A second process with the same broker id fails to start, and stops.
func TestStopLeavesTheRegistrationOfAnotherProcess(t *testing.T) {
	withFeatureCluster(t, noFeatures, func(c *featureCluster) {
		b := c.start(1, ranges{"a": {Max: 1}})
		c.expect(1, map[string]int16{"a": 1}, b)
		c.must(c.watch(c.connect(), 1).Stop(c.Context()))
		c.expect(1, map[string]int16{"a": 1}, b)
		if live, _, err := c.admin.Brokers.List(c.Context(), nil); err != nil || len(live) != 1 {
			c.Errorf("the brokers are %v, and the error is %v", live, err)
		}
	})
}

func TestFeaturesOfKafkaStayAsTheyAre(t *testing.T) {
	for _, stored := range []string{
		`{"version":1,"status":1,"features":{}}`,
		`{"version":2,"status":1,"features":{"f":{"max_version_level":1}}}`,
	} {
		withFeatureCluster(t, stored, func(c *featureCluster) { c.expect(0, nil, c.start(1, ranges{"a": {Max: 1}})) })
	}
}

func TestUnreadableLevelsAreReplaced(t *testing.T) {
	withFeatureCluster(t, `{"version":2,"status":1,"features":{},"gracchus":[1]}`, func(c *featureCluster) {
		c.expect(1, map[string]int16{"a": 1}, c.start(1, ranges{"a": {Max: 1}}))
	})
}
