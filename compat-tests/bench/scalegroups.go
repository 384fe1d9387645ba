package main

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// offsetsOfGroup is how many offsets each of the idle groups has.
const offsetsOfGroup = 10

func groupsCase(groups int) string { return fmt.Sprintf("%s idle groups", counted(groups)) }

// rareProbes lets brokers probe each other four times a second instead of twenty. With the default, the probes cost more
// than everything else that an idle broker does.
const rareProbes = "gracchus.failover.timeout.ms=5000"

func rareProbesCase(groups int) string {
	return groupsCase(groups) + ", with a fail-over timeout of 5 s"
}

func connectionsCase(s scale) string {
	return fmt.Sprintf("%s idle connections", counted(s.connections))
}

func measureIdleClients(r *scaleRun) {
	for _, subject := range r.builds() {
		for _, groups := range r.sizes.andTenth(r.sizes.groups) {
			r.alone(groupsCase(groups), subject, func() (Values, error) { return idleGroups(r.bench, subject, groups) })
		}
		r.alone(rareProbesCase(r.sizes.groups), subject, func() (Values, error) { return idleGroups(r.bench, subject, r.sizes.groups, rareProbes) })
		r.alone(connectionsCase(r.scale), subject, func() (Values, error) {
			broker := r.start(subject)
			return connectionsOnce(r.bench, broker.Addr, broker.Pid())
		})
	}
}

func idleGroups(b *bench, subject string, groups int, settings ...string) (Values, error) {
	c, err := startThree(b, subject, settings...)
	if err != nil {
		return nil, err
	}
	topic := b.topic()
	if err := createTopics(c.addr(), offsetsOfGroup, topic); err != nil {
		return nil, err
	}
	if err := c.untilLed(topic); err != nil {
		return nil, err
	}
	coordinated, err := c.byCoordinator(groupNames("idle", groups))
	if err != nil {
		return nil, err
	}
	values, err := c.measureCreation(func() error {
		return together(len(c)*loadClients, func(client int) error {
			broker := client / loadClients
			own := coordinated[broker]
			part := client % loadClients
			return useGroups(c[broker].Addr, topic, own[part*len(own)/loadClients:(part+1)*len(own)/loadClients])
		})
	})
	if err != nil {
		return nil, err
	}
	time.Sleep(b.scale.large.groupsRest)
	return values, c.measureIdle(b, values, b.scale.large.groupsIdle)
}

// byCoordinator returns the groups of each broker, when the brokers are ready for them.
func (c cluster) byCoordinator(groups []string) ([][]string, error) {
	w, err := dial(c.addr())
	if err != nil {
		return nil, err
	}
	defer w.close()
	var coordinators [offsetsPartitions]int32
	for _, group := range oneOfEach(groups) {
		err := w.insist(func() (int16, error) {
			response, err := w.ask(&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{group}})
			if err != nil {
				return 0, err
			}
			found := response.(*kmsg.FindCoordinatorResponse).Coordinators[0]
			coordinators[offsetsPartition(group)] = found.NodeID
			return found.ErrorCode, nil
		})
		if err != nil {
			return nil, fmt.Errorf("find the coordinator of %s: %w", group, err)
		}
	}
	all := make([][]string, len(c))
	for _, group := range groups {
		broker := coordinators[offsetsPartition(group)] - 1
		all[broker] = append(all[broker], group)
	}
	for broker, own := range all {
		if len(own) == 0 {
			continue
		}
		if err := untilCoordinated(c[broker].Addr, own, 0); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// useGroups lets one member join each group, commit, and leave.
func useGroups(addr, topic string, groups []string) error {
	w, err := dial(addr)
	if err != nil {
		return err
	}
	defer w.close()
	for _, group := range groups {
		m := &member{wire: w, group: group, topic: topic}
		if err := m.join(); err != nil {
			return err
		}
		request := commitRequest(topic, offsetsOfGroup)
		request.Group, request.MemberID, request.Generation = group, m.id, m.generation
		if err := m.commit(request); err != nil {
			return err
		}
		alone := consumers{members: []*member{m}, each: 1}
		if err := alone.leave(); err != nil {
			return err
		}
	}
	return nil
}
