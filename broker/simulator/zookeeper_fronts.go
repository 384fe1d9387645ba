package simulator

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
)

// FrontCount is the number of fronts.
const FrontCount = 3

// FrontHost returns the name of a front's host. The first front has the number 0.
func FrontHost(i int) string { return fmt.Sprint(ZooKeeperHost, "-", i+1) }

func frontAddress(i int) string { return FrontHost(i) + ":2181" }

// EnsembleConnect returns zookeeper.connect for brokers that use the fronts.
func EnsembleConnect() string {
	var addresses []string
	for i := range FrontCount {
		addresses = append(addresses, frontAddress(i))
	}
	return strings.Join(addresses, ",")
}

// FrontsInTurn returns a Node.Route that dials the fronts in a fixed order. The ZooKeeper client's own order differs between runs.
func FrontsInTurn(first int) func(address string) string {
	addresses := strings.Split(EnsembleConnect(), ",")
	var dials atomic.Int64
	return func(address string) string {
		if !slices.Contains(addresses, address) {
			return address
		}
		earlier := int(dials.Add(1)) - 1
		return frontAddress((first + earlier) % FrontCount)
	}
}

// StartFront starts a front, unless it runs.
func (z *ZooKeeper) StartFront(i int) {
	if z.fronts[i] != nil {
		return
	}
	z.fronts[i] = z.cluster.Net.Process(FrontHost(i))
	if z.process != nil {
		z.serve(z.fronts[i], frontAddress(i))
	}
}

// StopFront ends a front with Kill or PowerOff.
func (z *ZooKeeper) StopFront(i int, stop func(*simnet.Process)) {
	if z.fronts[i] != nil {
		stop(z.fronts[i])
		z.fronts[i] = nil
	}
}
