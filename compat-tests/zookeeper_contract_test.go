package compat

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestZooKeeperContract tests a ZooKeeper with Python's kazoo. It runs with the embedded
// ZooKeeper, whose port the broker opens for tools, and with an Apache ZooKeeper.
func TestZooKeeperContract(t *testing.T) {
	python := harness.Fetch(t, "python")
	contract := func(t *testing.T, address string) {
		cmd := exec.Command(python, "zookeeper/contract_test.py")
		cmd.Env = append(os.Environ(), "ZOOKEEPER_CONNECT="+address)
		t.Log(harness.Run(t, 2*time.Minute, cmd))
	}
	t.Run("embedded", func(t *testing.T) {
		t.Parallel()
		address := fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
		harness.StartGracchus(t, harness.Options{Properties: []string{"gracchus.zookeeper.listen=" + address}})
		contract(t, address)
	})
	t.Run("Apache", func(t *testing.T) {
		t.Parallel()
		address, _, _ := strings.Cut(harness.ZooKeeper(t), "/")
		contract(t, address)
	})
}
