package kubernetes

import (
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// livenessLimit is longer than the chart's liveness probe may fail before the kubelet restarts a container.
const livenessLimit = 75 * time.Second

// fencedBrokerKeepsItsPod cuts a broker off from its peers. Its pod must become unready, and return without a restart.
func (c securedCluster) fencedBrokerKeepsItsPod() {
	victim := c.pod(2)
	before := c.identities(c.pod(0), c.pod(1), victim)
	cut := func(action string) {
		for _, peer := range []string{c.pod(0), c.pod(1)} {
			c.blackhole(action, victim, peer)
			c.blackhole(action, peer, victim)
		}
	}
	cut("add")
	c.awaitLog(victim, "this broker serves no clients")
	c.kubectl("wait", "pod", victim, "--for=condition=Ready=false", "--timeout", patience.String())
	if fewest := c.fewestReady(func() { time.Sleep(livenessLimit) }); fewest != 2 {
		c.t.Errorf("%d brokers were ready while one was fenced, want 2", fewest)
	}
	cut("del")
	c.awaitReady("broker", 3)
	if after := c.identities(c.pod(0), c.pod(1), victim); after != before {
		c.t.Errorf("a pod has restarted: %s became %s", before, after)
	}
}

// blackhole adds or deletes a route that drops the packets from one pod to another.
func (r *release) blackhole(action, from, to string) {
	r.t.Helper()
	var pid int
	_, task, _ := strings.Cut(harness.Run(r.t, time.Minute, exec.Command("ctr", "tasks", "list")), r.container(from))
	if _, err := fmt.Sscan(task, &pid); err != nil {
		r.t.Fatalf("%s has no process: %v", from, err)
	}
	address := r.kubectl("get", "pod", to, "-o", "jsonpath={.status.podIP}")
	harness.Run(r.t, time.Minute, exec.Command("nsenter", "--net", "--target", fmt.Sprint(pid), "ip", "route", action, address, "dev", "lo"))
}
