package broker_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// An invalid topic configuration must not count as empty, because the defaults could delete records
// that the topic should keep. The broker does not start. If the configuration can only be corrected
// in its embedded ZooKeeper, it waits for that.
func TestUnusableConfigAtStart(t *testing.T) {
	const zookeeper = "127.0.0.1:2181"
	brief := map[string]string{"log.retention.ms": "10000", "log.retention.check.interval.ms": "1000"}
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, brief)
		c := h.Client(t)
		simulator.CreateTopic(t, c, "t", 1, map[string]string{"retention.ms": "-1", "segment.ms": "1000"})
		simulator.Produce(t, c, "t", 1, "kept")
		c.Close()
		set := func(s *session.Client, data string) {
			t.Helper()
			if _, err := s.Do1(t.Context(), 0, session.Set(zkmeta.TopicConfig("t").Path(), []byte(data), session.AnyVersion)); err != nil {
				t.Fatal(err)
			}
		}
		set(b.Parts().ZK.Session(), `{"version":1,"config":{"retention.ms":"-1 (for ever)","segment.ms":"1000"}}`)
		simulator.Stop(t, b)

		refused := simulator.NewBroker(t, h.Env(), map[string]string{"broker.id": "1", "listeners": "PLAINTEXT://" + simulator.HostAddress, "log.dirs": "/a,/b", "zookeeper.connect": "embedded"})
		if err := refused.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "/config/topics/t") || !strings.Contains(err.Error(), "gracchus.zookeeper.listen") {
			t.Fatalf("start with an unusable configuration: error %v, want one that names its znode and gracchus.zookeeper.listen", err)
		}

		go func() {
			time.Sleep(time.Minute)
			s, err := session.New(session.Config{Servers: []string{zookeeper}, Dial: h.Dial})
			if err == nil {
				err = s.Start(t.Context())
			}
			if err != nil {
				t.Error(err)
				return
			}
			set(s, `{"version":1,"config":{"retention.ms":-1,"segment.ms":1000}}`)
			s.Stop(context.Background())
		}()
		brief["gracchus.zookeeper.listen"] = zookeeper
		b = h.Start(t, brief)
		defer simulator.Stop(t, b)
		time.Sleep(time.Minute)
		if got := simulator.Consume(t, h, "t", 0, 1); !slices.Equal(got, []string{"kept"}) {
			t.Errorf("the topic has %q, want kept", got)
		}
	})
}
