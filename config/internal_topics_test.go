package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// Any broker may be the one that creates an internal topic, so all nodes of a compose file need the same defaults.
func TestNodesForKRaftHaveTheSameDefaults(t *testing.T) {
	twoNodes := strings.Replace(cluster, "3@kafka-3:9093,", "", 1)
	for name, c := range map[string]struct {
		environment string
		want        string // offsets, transactions and the state of share groups, as replicas/min.isr
	}{
		"three nodes":         {cluster, "3 3/2 3/2"},
		"three of Bitnami's":  {strings.ReplaceAll(cluster, "KAFKA_", "KAFKA_CFG_"), "1 1/1 1/1"},
		"two nodes":           {twoNodes, "2 2/1 2/1"},
		"the operator's wish": {cluster + "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1\nKAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1\n", "1 3/1 1/1"},
	} {
		for _, id := range []string{"1", "2"} {
			s, _, err := loadContainer(t.TempDir(), "", strings.Split(c.environment+"KAFKA_NODE_ID="+id, "\n"), nil)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			b := s.Broker()
			share := groupconfig.NewBroker(b.GroupProperties).State
			got := fmt.Sprintf("%d %d/%d %d/%d",
				b.Offsets.ReplicationFactor, b.Transactions.ReplicationFactor, b.Transactions.MinISR, share.ReplicationFactor, share.MinISR)
			if got != c.want {
				t.Errorf("%s: node %s has %s, want %s", name, id, got, c.want)
			}
		}
	}
}

func TestLoweredDefaultsAreDescribedAsDefaults(t *testing.T) {
	for _, environment := range []string{"KAFKA_NODE_ID=1", "KAFKA_CFG_ZOOKEEPER_CONNECT=zookeeper:2181"} {
		s, _, err := loadContainer(t.TempDir(), "", []string{environment, "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		for name, isDefault := range map[string]bool{"offsets.topic.replication.factor": true, "transaction.state.log.min.isr": false} {
			if e := s.layers.Load().describe(name); e.Value != "1" || e.IsDefault != isDefault {
				t.Errorf("%s: %s is %s from %v", environment, name, e.Value, e.Source)
			}
		}
	}
}
