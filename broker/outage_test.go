package broker_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

var withoutEmbedded = map[string]string{"zookeeper.connect": simulator.ZooKeeperAddress, "zookeeper.session.timeout.ms": "6000"}

// While ZooKeeper is not available, clients can produce and consume for any length of time. When it
// is back, everything else works, too.
func TestLongOutageInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		z := simulator.NewHostZooKeeper(t, h)
		z.Start()
		b := h.Start(t, withoutEmbedded)
		c := h.Client(t)
		simulator.CreateTopic(t, c, "t", 1, nil)
		simulator.Produce(t, c, "t", 1, "before")
		epoch := b.Parts().Registration.Epoch()
		z.Stop()
		time.Sleep(10 * time.Minute)
		simulator.Produce(t, c, "t", 1, "during")
		z.Start()
		poll.Every(100*time.Millisecond).Until(t, "the broker has registered again, or is the controller", func() bool {
			_, active := b.Parts().Controller.Active()
			return active || b.Parts().Registration.Epoch() != epoch
		})
		simulator.CreateTopic(t, c, "u", 1, nil)
		simulator.Produce(t, c, "t", 1, "after")
		if got := simulator.Consume(t, h, "t", 0, 3); !slices.Equal(got, []string{"before", "during", "after"}) {
			t.Errorf("the topic has %q, want before, during and after", got)
		}
		c.Close()
		simulator.Stop(t, b)
		z.Stop()
	})
}

// A broker stops in time even if ZooKeeper is not available and clients wait for requests that need
// it.
func TestStopInAnOutageInBubble(t *testing.T) {
	for name, gone := range map[string]time.Duration{"just gone": time.Millisecond, "long gone": 10 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := simulator.NewHost()
				z := simulator.NewHostZooKeeper(t, h)
				z.Start()
				b := h.Start(t, withoutEmbedded)
				c := h.Client(t)
				simulator.CreateTopic(t, c, "t", 1, nil)
				z.Stop()
				time.Sleep(gone)
				ctx, cancel := context.WithCancel(t.Context())
				var waiting sync.WaitGroup
				waiting.Go(func() {
					req := kmsg.NewPtrCreateTopicsRequest()
					req.TimeoutMillis = 1000
					topic := kmsg.NewCreateTopicsRequestTopic()
					topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "u", 1, 1
					req.Topics = append(req.Topics, topic)
					req.RequestWith(ctx, c)
				})
				waiting.Go(func() {
					req := kmsg.NewPtrMetadataRequest()
					req.AllowAutoTopicCreation = true
					topic := kmsg.NewMetadataRequestTopic()
					name := "v"
					topic.Topic = &name
					req.Topics = append(req.Topics, topic)
					req.RequestWith(ctx, c)
				})
				time.Sleep(100 * time.Millisecond)
				began := time.Now()
				if err := b.Stop(context.Background()); err != nil {
					t.Log(err)
				}
				if took := time.Since(began); took > 20*time.Second {
					t.Errorf("the stop took %v, want at most 20s", took)
				}
				cancel()
				waiting.Wait()
				c.Close()
			})
		})
	}
}
