package manybrokers

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

const (
	idleAmongMany  = "cpu % of a core, a broker"
	idleAmongThree = "cpu % of a core, a broker among 3"
	idleGrowth     = "times that among 3"

	metadataWith    = "cpu ms/request"
	metadataWithout = "cpu ms/request without fail-over"
	metadataGrowth  = "times that without fail-over"
)

// idleCores returns how many cores all brokers use together while no client asks them.
func (c *rackedCluster) idleCores(d time.Duration) (float64, error) {
	values, err := process.IdleFor(d, c.brokers.Pids()...)
	return values[results.CPUPerMinute] / 60e3, err
}

// idlePercent returns the mean share of a core that an idle broker uses.
func (c *rackedCluster) idlePercent(d time.Duration) (float64, error) {
	cores, err := c.idleCores(d)
	return 100 * cores / float64(len(c.brokers)), err
}

func idleValues(many, three float64) results.Values {
	values := results.Values{idleAmongMany: many, idleAmongThree: three}
	if three > 0 {
		values[idleGrowth] = many / three
	}
	return values
}

// compareMetadata measures Metadata with fail-over and without. Fail-over stays off.
func (c *rackedCluster) compareMetadata() (results.Values, error) {
	with, err := c.metadataCost()
	if err != nil {
		return nil, err
	}
	if err := setup.WithAdmin(c.brokers.Addr(), turnOffFailover); err != nil {
		return nil, err
	}
	time.Sleep(c.b.Scale.Idle) // all brokers apply the setting
	without, err := c.metadataCost()
	if err != nil {
		return nil, err
	}
	values := results.Values{metadataWith: with, metadataWithout: without}
	if without > 0 {
		values[metadataGrowth] = with / without
	}
	return values, nil
}

func turnOffFailover(ctx context.Context, admin *kadm.Client) error {
	altered, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "gracchus.failover.timeout.ms", Value: kadm.StringPtr("0")}})
	for _, a := range altered {
		err = errors.Join(err, a.Err)
	}
	return err
}

// metadataCost returns the milliseconds of processor time that one request causes in all brokers.
// It asks the brokers in turn. It subtracts the mean of their idle cost before and after.
func (c *rackedCluster) metadataCost() (float64, error) {
	var wires []*wire.Conn
	for _, broker := range c.brokers {
		w, err := wire.Dial(broker.Addr)
		if err != nil {
			return 0, err
		}
		defer w.Close()
		wires = append(wires, w)
	}
	before, err := c.idleCores(c.b.Scale.Idle)
	if err != nil {
		return 0, err
	}
	request := c.metadataRequest()
	requests := 0
	begin := time.Now()
	cpu, err := c.brokers.Spent(func() error {
		for requests == 0 || time.Since(begin) < c.b.Scale.Latency {
			if _, err := wires[requests%len(wires)].Ask(request); err != nil {
				return err
			}
			requests++
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	length := time.Since(begin)
	after, err := c.idleCores(c.b.Scale.Idle)
	if err != nil {
		return 0, err
	}
	idle := (before + after) / 2 * length.Seconds()
	return 1000 * (cpu.Seconds() - idle) / float64(requests), nil
}
