package large

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/classic"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

func groupsCase(groups int) string { return fmt.Sprintf("%s idle groups", format.Counted(groups)) }

// rareProbes lets brokers probe each other four times a second instead of twenty. With the default, the probes cost more
// than everything else that an idle broker does.
const rareProbes = "gracchus.failover.timeout.ms=5000"

func rareProbesCase(groups int) string {
	return groupsCase(groups) + ", with a fail-over timeout of 5 s"
}

func connectionsCase(s runner.Scale) string {
	return fmt.Sprintf("%s idle connections", format.Counted(s.Connections))
}

func measureIdleClients(r *scaleRun) {
	for _, subject := range r.Builds() {
		for _, groups := range r.sizes.AndTenth(r.sizes.Groups) {
			r.alone(groupsCase(groups), subject, func() (results.Values, error) { return idleGroups(r.Bench, subject, groups) })
		}
		r.alone(rareProbesCase(r.sizes.Groups), subject, func() (results.Values, error) {
			return idleGroups(r.Bench, subject, r.sizes.Groups, rareProbes)
		})
		r.alone(connectionsCase(r.Scale), subject, func() (results.Values, error) {
			broker := r.Start(subject)
			return workload.ConnectionsOnce(r.Bench, broker.Addr, broker.Pid())
		})
	}
}

func idleGroups(b *runner.Bench, subject string, groups int, settings ...string) (results.Values, error) {
	c, err := startThree(b, subject, settings...)
	if err != nil {
		return nil, err
	}
	topic := b.Topic()
	if err := setup.CreateTopics(c.Addr(), classic.OffsetsOfGroup, topic); err != nil {
		return nil, err
	}
	if err := c.UntilLed(topic); err != nil {
		return nil, err
	}
	coordinated, err := byCoordinator(c, setup.Numbered("idle", groups))
	if err != nil {
		return nil, err
	}
	values, err := measureCreation(c, func() error {
		return parallel.Run(len(c)*classic.LoadClients, func(client int) error {
			broker := client / classic.LoadClients
			own := coordinated[broker]
			part := client % classic.LoadClients
			return classic.UseGroups(c[broker].Addr, topic, own[part*len(own)/classic.LoadClients:(part+1)*len(own)/classic.LoadClients])
		})
	})
	if err != nil {
		return nil, err
	}
	time.Sleep(b.Scale.Large.GroupsRest)
	return values, measureIdle(c, b, values, b.Scale.Large.GroupsIdle)
}

// byCoordinator returns the groups of each broker, when the brokers are ready for them.
func byCoordinator(c runner.Cluster, groups []string) ([][]string, error) {
	w, err := wire.Dial(c.Addr())
	if err != nil {
		return nil, err
	}
	defer w.Close()
	var coordinators [setup.OffsetsPartitions]int32
	for _, group := range setup.OneOfEach(groups) {
		err := w.Insist(func() (int16, error) {
			response, err := w.Ask(&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{group}})
			if err != nil {
				return 0, err
			}
			found := response.(*kmsg.FindCoordinatorResponse).Coordinators[0]
			coordinators[setup.OffsetsPartition(group)] = found.NodeID
			return found.ErrorCode, nil
		})
		if err != nil {
			return nil, fmt.Errorf("find the coordinator of %s: %w", group, err)
		}
	}
	all := make([][]string, len(c))
	for _, group := range groups {
		broker := coordinators[setup.OffsetsPartition(group)] - 1
		all[broker] = append(all[broker], group)
	}
	for broker, own := range all {
		if len(own) == 0 {
			continue
		}
		if err := setup.UntilCoordinated(c[broker].Addr, own, 0); err != nil {
			return nil, err
		}
	}
	return all, nil
}
