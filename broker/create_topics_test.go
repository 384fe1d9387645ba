package broker_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// The topics of the settings exist as soon as the broker is ready. A later start does not change them.
func TestTopicsOfTheSettingsInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		for _, list := range []string{"orders:3,payments", "orders:5,more:2:1"} {
			b := h.Start(t, map[string]string{"gracchus.create.topics": list, "num.partitions": "4"})
			c := h.Client(t)
			found, err := kadm.NewClient(c).ListTopics(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if o, p := len(found["orders"].Partitions), len(found["payments"].Partitions); o != 3 || p != 4 {
				t.Errorf("after a start with %s: %d and %d partitions, want 3 and 4", list, o, p)
			}
			if strings.Contains(list, "more") && len(found["more"].Partitions) != 2 {
				t.Errorf("more has %d partitions, want 2", len(found["more"].Partitions))
			}
			c.Close()
			simulator.Stop(t, b)
		}
	})
}

func TestTopicsOfTheSettingsThatNeedMoreBrokersInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := simulator.NewBroker(t, h.Env(), map[string]string{
			"broker.id": "1", "listeners": "PLAINTEXT://" + simulator.HostAddress, "log.dirs": "/a", "zookeeper.connect": "embedded", "gracchus.create.topics": "orders:3:2",
		})
		if err := b.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "topic orders cannot have 2 replicas") {
			t.Errorf("a single broker with a topic of two replicas: %v", err)
		}
	})
}
