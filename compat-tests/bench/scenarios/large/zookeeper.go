package large

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"

	"github.com/go-zookeeper/zk"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/light"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/zkwatch"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

const (
	znodeCount      = "znodes"
	zooKeeperHeap   = "live heap MB"
	largestZnode    = "largest znode kB"
	largestList     = "largest list kB"
	largestResponse = "largest response kB"
)

// largeZooKeeper is an Apache ZooKeeper with room for millions of znodes, and the benchmark's session in it.
type largeZooKeeper struct {
	*zkwatch.Observer
	server  *harness.ZooKeeperServer
	brokers int32 // the last id that a real broker of a light cluster got
}

func startLargeZooKeeper(b *runner.Bench) (*largeZooKeeper, error) {
	server := harness.StartZooKeeper(b, b.Scale.Large.ZooKeeperOptions...)
	observer, err := zkwatch.Observe(server.Addr())
	if err != nil {
		return nil, err
	}
	b.Cleanup(observer.Close)
	return &largeZooKeeper{Observer: observer, server: server}, nil
}

// controller returns the id of the controller, or 0 if there is none.
func (z *largeZooKeeper) controller() (int32, error) {
	data, _, err := z.Conn.Get(zkmeta.ControllerPath)
	if errors.Is(err, zk.ErrNoNode) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	var controller struct{ BrokerID int32 }
	err = json.Unmarshal(data, &controller)
	return controller.BrokerID, err
}

// expire deletes the registration of a broker that has ended, and /controller if it was the controller.
func (z *largeZooKeeper) expire(id int32) error {
	controller, err := z.controller()
	if err != nil {
		return err
	}
	ops := []any{&zk.DeleteRequest{Path: zkmeta.BrokerIDPath(id), Version: -1}}
	if controller == id {
		ops = append(ops, &zk.DeleteRequest{Path: zkmeta.ControllerPath, Version: -1})
	}
	_, err = z.Conn.Multi(ops...)
	if errors.Is(err, zk.ErrNoNode) { // it never registered, or the others have evicted it
		return nil
	}
	return err
}

// size measures what ZooKeeper needs for a plan. jcmd collects the garbage before it counts.
func (z *largeZooKeeper) size(plan *light.Plan) (results.Values, error) {
	// ZooKeeper keeps its last 500 transactions. Those of the plan are much larger than usual ones.
	for range 500 {
		if _, err := z.Conn.Set("/cluster", nil, -1); err != nil {
			return nil, err
		}
	}
	histogram, err := exec.Command("jcmd", strconv.Itoa(z.server.Pid()), "GC.class_histogram").Output()
	if err != nil {
		return nil, fmt.Errorf("jcmd, which is a part of the JDK: %w", err)
	}
	mntr, err := zkwatch.FourLetters(z.Addr, "mntr")
	if err != nil {
		return nil, err
	}
	heap, heapErr := numberAfter(`\nTotal\s+\d+`, string(histogram))
	znodes, znodesErr := numberAfter("zk_znode_count", mntr)
	response, responseErr := numberAfter("zk_max_client_response_size", mntr)
	list, znode := 0, 0
	for topic, name := range plan.Topics {
		list += 4 + len(name)
		znode = max(znode, len(plan.TopicZnode(topic)))
	}
	return results.Values{
		zooKeeperHeap: heap / 1e6, znodeCount: znodes,
		largestZnode: float64(znode) / 1e3, largestList: float64(list) / 1e3, largestResponse: response / 1e3,
	}, errors.Join(heapErr, znodesErr, responseErr)
}

func numberAfter(pattern, text string) (float64, error) {
	match := regexp.MustCompile(pattern + `\s+(\d+)`).FindStringSubmatch(text)
	if match == nil {
		return 0, fmt.Errorf("%q has no number after %s", format.Clip(text, 200), pattern)
	}
	return strconv.ParseFloat(match[1], 64)
}
