package cluster

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestTransactionsWithoutGroupCoordinator kills the group coordinator that a producer of librdkafka has in its cache. The
// producer must commit offsets while that broker is away.
func TestTransactionsWithoutGroupCoordinator(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterOptions{Properties: []string{
		"offsets.topic.replication.factor=3", "offsets.topic.num.partitions=1",
		"transaction.state.log.replication.factor=3", "transaction.state.log.num.partitions=1",
	}})
	w := &coordinatedWorld{world: world{t: t, cluster: c, client: client(t, c.Addrs()), random: rand.New(rand.NewPCG(1, 1))}}
	create(t, w.client, inputTopic, 1, 3, nil)
	program := exec.Command(harness.Fetch(t, "python"), "../clients/offsets_in_transactions.py", strings.Join(c.Addrs(), ","), eosGroup)
	producer, input := startWithInput(t, "librdkafka", program)
	commit := func(brokers int) {
		fmt.Fprintln(input, brokers)
		producer.WaitFor(fmt.Sprint("committed with ", brokers, " brokers"), time.Minute)
	}
	commit(3)
	var victim int
	upTo(time.Minute).Until(t, "the group has a coordinator", func() bool {
		victim = w.coordinatorOf(groupKey, eosGroup)
		return victim > 0
	})
	c.Member(victim).Kill()
	commit(2)
}
