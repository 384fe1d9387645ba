package diagnose

import (
	"slices"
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

func TestNoAdviceToDecommissionWithoutZooKeeper(t *testing.T) {
	problems := Partitions([]int32{2}, slices.Values([]Partition{{Topic: "a", Leader: 2, Replicas: []int32{1, 2}, ISR: []int32{2}, Offline: []int32{1}}}))
	problems = append(problems, ZooKeepers([]ZooKeeper{{Lost: time.Second}})...)
	if BlameZooKeeper(problems); !strings.HasPrefix(problems[0].Do, "Bring ZooKeeper back first") {
		t.Errorf("the advice is %q", problems[0].Do)
	}
}

func TestStoppedBrokerHasNoFailedDiskWithoutZooKeeper(t *testing.T) {
	for want, z := range map[string]ZooKeeper{"Broker 1 does not run": {Lost: time.Second}, "A log directory of broker 1 has failed": {}} {
		running := Running([]int32{1, 2}, []int32{2}, ZooKeepers([]ZooKeeper{z}))
		problems := Partitions(running, slices.Values([]Partition{{Topic: "a", Leader: 2, Replicas: []int32{1, 2}, ISR: []int32{2}, Offline: []int32{1}}}))
		if !strings.HasPrefix(problems[0].What, want) {
			t.Errorf("with %+v: %q", z, problems[0].What)
		}
	}
}
