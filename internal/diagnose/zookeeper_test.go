package diagnose

import (
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestAdviceAboutAStoppedBrokerWithoutZooKeeper(t *testing.T) {
	for want, z := range map[string]ZooKeeper{"Bring ZooKeeper back first": {Lost: time.Second}, "advertised.listeners": {Latency: time.Second}} {
		problems := append(Brokers("", []Broker{{ID: 1, Address: "one:9092", Err: syscall.ECONNREFUSED}}), ZooKeepers([]ZooKeeper{z})...)
		if BlameZooKeeper(problems); !strings.Contains(problems[0].Do, want) {
			t.Errorf("with %+v, the advice is %q", z, problems[0].Do)
		}
	}
}
