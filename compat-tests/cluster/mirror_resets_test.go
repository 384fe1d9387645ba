package cluster

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file resets a group at the source of TestMirrorFaults, and compares the groups of both clusters.

// reset moves half of the offsets of resetGroup down, and the others up. The first call moves all up.
func (r *mirrorRound) reset() {
	offsets := make([]kadm.Offset, faultPartitions)
	copy(offsets, r.source.offsets(resetGroup))
	var moves []string
	half := r.random.Int32N(2)
	for p := range int32(faultPartitions) {
		was, end := offsets[p].At, listOffset(r.t, r.source.client, plainTopic, p, latestOffset).offset
		share := (1 + r.random.Float64()) / 2
		at := was + int64(share*float64(end-was))
		if p%2 == half && was > 0 {
			at = int64(share * float64(was))
		}
		offsets[p] = kadm.Offset{Topic: plainTopic, Partition: p, At: at, LeaderEpoch: -1}
		moves = append(moves, fmt.Sprint(was, ">", at))
	}
	r.commit(resetGroup, offsets...)
	r.log("source: it resets a group: %v", moves)
}

// commit commits offsets at the source.
func (r *mirrorRound) commit(group string, offsets ...kadm.Offset) {
	r.source.commit(group, offsets...)
	r.commits[group] = append(r.commits[group], offsets...)
}

// compareGroups checks that the target has the source's offsets.
func (m *mirror) compareGroups(groups ...string) (err error) {
	for _, group := range groups {
		err = errors.Join(err, m.target.compareOffsets(group, m.source.offsets(group)...))
	}
	return err
}

func (m *mirror) awaitGroups(groups ...string) {
	m.t.Helper()
	m.awaitRounds("the groups have the source's offsets", func() error { return m.compareGroups(groups...) })
}

// awaitRounds waits for what the target's brokers copy in their rounds. It does not wait for the regular ones, which
// saves up to 5 seconds. TestMirrorSources does.
func (m *mirror) awaitRounds(what string, check func() error) {
	m.t.Helper()
	defer m.describeAfterFailure()
	slowPoller.UntilNil(m.t, what, func() error {
		if check() == nil {
			return nil
		}
		m.askForRound()
		return check()
	})
}

// askForRound lets each broker of the target make a round, as "mirror promote" does.
func (m *mirror) askForRound() {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, broker := range m.target.cluster.Members {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(broker.ID),
			ConfigNames: []string{mirrorstatus.RefreshPrefix + mirrorName},
		})
	}
	_, _ = req.RequestWith(m.target.ctx(), m.target.client) // the regular round comes anyway
}
