package integration

import (
	"context"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A broker without ZooKeeper is not blamed, also while other clients wait for it.
func TestBrokerWithoutZooKeeper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		const second, zooKeeper = "second.example:9092", "broker.example:2181"
		c.startBroker(t, map[string]string{
			"broker.id": "2", "listeners": "PLAINTEXT://" + second, "log.dirs": "/a", "metrics.listener": "off", "zookeeper.connect": zooKeeper,
			"zookeeper.session.timeout.ms": "60000",
		})
		synctest.Wait()
		if _, err := c.admin.CreateTopic(t.Context(), 4, 2, nil, "orders"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		c.options = append(c.options, kgo.SeedBrokers(second))
		repair := c.cut(zooKeeper)
		synctest.Wait()

		var clients sync.WaitGroup
		for range runtime.GOMAXPROCS(0) {
			other, err := c.connect(t.Context(), "", "", kgo.ClientID("other"), kgo.RequestTimeoutOverhead(time.Minute))
			if err != nil {
				t.Fatal(err)
			}
			defer other.Close()
			clients.Go(func() { // as with Kafka, the response comes when ZooKeeper is back
				req := kmsg.NewPtrDescribeConfigsRequest()
				req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders"}}
				resp, err := req.RequestWith(context.Background(), other.SeedBrokers()[0])
				if err == nil {
					err = kerr.ErrorForCode(resp.Resources[0].ErrorCode)
				}
				if err != nil {
					t.Errorf("another client: %v", err)
				}
			})
		}
		synctest.Wait()

		const lost = "Broker 2 has no connection to ZooKeeper at " + zooKeeper
		for path, want := range map[string]string{"/": lost, "/topics": lost, "/problems": lost, "/topic?name=orders": "no connection to ZooKeeper"} {
			seen := text(c.get(path, http.StatusOK))
			if !strings.Contains(seen, want) || strings.Contains(seen, "ot reachable") || strings.Contains(seen, "does not respond at") || strings.Contains(seen, "no response in time") {
				t.Errorf("%s shows: %s", path, seen)
			}
		}
		repair()
		clients.Wait()
	})
}
