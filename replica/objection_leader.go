package replica

import (
	"fmt"
	"slices"
	"sync"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/protocol"
)

// A leader cannot tell by itself that its log was set back to an older state, for example with a snapshot of its disk. A follower can:
// it is told to truncate committed records, and "objects" (objection_follower.go). This file has the leader's side.
//
// If the leader "upholds" the objection, it puts its log in doubt, and stops leading. Its election is then pending again, so the
// replicas compare their logs (elections.go). Otherwise it "overrules" the objection, and just goes on leading.

// HearObjections judges the objections of a follower. The result has an error for each partition whose follower must not truncate.
func (r *Replicas) HearObjections(follower int32, objections logend.Objections) map[protocol.TopicPartition]error {
	if r.elections == nil {
		return nil
	}
	errs := map[protocol.TopicPartition]error{}
	anyUpheld := false
	for tp, o := range objections {
		upheld, err := r.elections.hear(tp, follower, o)
		if upheld {
			anyUpheld = true
			err = notLeaderError(tp)
		}
		errs[tp] = err
	}
	if !anyUpheld {
		return errs
	}
	r.events.deliver()
	r.elections.askForRoles()                           // the response tells the controller that this broker no longer leads
	if err := r.store.Doubts.SaveRaised(); err != nil { // the follower objects again if a restart loses the doubt
		r.elections.logger.Warn("cannot save that logs were set back", "err", err)
	}
	return errs
}

// hear judges one objection. After an error it is neither upheld nor overruled.
func (e *elections) hear(tp protocol.TopicPartition, follower int32, o logend.Objection) (upheld bool, err error) {
	p := e.table.get(tp)
	if p == nil {
		return false, notLeaderError(tp)
	}
	r := p.roleState.Load()
	if err := r.checkLeader(tp, o.LeaderEpoch); err != nil {
		return false, err
	}
	if follower == e.shared.broker || !slices.Contains(r.replicas, follower) { // it is no follower, so the comparison of logs would ignore it
		return false, notLeaderError(tp)
	}
	own := e.shared.doubts.describe(r.log)
	from, lacks := election.LacksCommitted(own, o.Log)
	if !lacks || p.upheld.contains(follower, o.Log.End) {
		return false, nil
	}
	if err := p.roleState.checkDisk(r.log); err != nil {
		return false, err
	}
	if isGivenUp, err := p.hasGivenUp(r, from); isGivenUp || err != nil {
		return false, err
	}
	if err := e.uphold(p, r.leaderEpoch, upheldObjection{follower: follower, log: o.Log, from: from}); err != nil {
		return false, err
	}
	if e.objectionLogLimit.Allow() {
		e.logger.Warn("this leader lacks committed records that a follower has; it stops leading, and the replicas compare their logs",
			"partition", tp.String(), "from", from, "follower", follower, "committed", o.Log.Committed)
	}
	return true, nil
}

// hasGivenUp reports whether an election or a mirror has knowingly gone on without the records from this offset on.
func (p *Partition) hasGivenUp(leader *role, from int64) (bool, error) {
	state, known := p.shared.view.Snapshot().Partition(p.tp)
	_, lacksTail := lostTail(leader.log)
	if known && state.AfterUnclean || lacksTail || leader.log.MirrorState().IsDiscarding() {
		return true, nil
	}
	gaps, err := leader.log.Gaps(from)
	if err != nil {
		return false, fmt.Errorf("%v: look for a gap: %w", p.tp, p.roleState.translateLogError(err))
	}
	return len(gaps) > 0, nil
}

// uphold ends the leadership in this epoch, and makes its election pending again.
func (e *elections) uphold(p *Partition, epoch int32, o upheldObjection) error {
	p.roleState.changeMu.Lock()
	defer p.roleState.changeMu.Unlock()
	next, err := p.swapper().setRole(func(current *role) (*role, error) {
		if err := current.checkLeader(p.tp, epoch); err != nil {
			return nil, err
		}
		p.upheld.add(o)
		// Put the log in doubt. If it has matched a leader's since the start (hasFetched), this disk is not at fault.
		e.shared.doubts.store.NoteSetBack(p.tp, o.from, o.log.Committed, p.replicator.hasFetched.Load())
		return current.backToElection(p.tp), nil
	})
	if err != nil {
		return err
	}
	e.events.add(RoleEvent{Partition: p.tp, Role: Follower, Epoch: epoch})
	e.addState(p, &electionState{role: next, hasLed: true})
	return nil
}

// backToElection returns the role of a pending election for the leader's role r.
func (r *role) backToElection(tp protocol.TopicPartition) *role {
	return &role{
		log: r.log, replicas: r.replicas, reassigned: r.reassigned,
		leader: r.leader, leaderEpoch: r.leaderEpoch, partitionEpoch: r.partitionEpoch,
		pendingElection: &RoleChange{
			Partition: tp, Leader: r.leader, LeaderEpoch: r.leaderEpoch, PartitionEpoch: r.partitionEpoch, Replicas: r.replicas, ISR: r.isr,
		},
	}
}

// upheldObjection is an objection that has ended a leadership.
type upheldObjection struct {
	follower int32
	log      logend.Log // the follower's
	from     int64      // the first offset that the leader has lacked
}

// upheldObjections has the last upheld objection of each follower. If the comparison lets this broker lead again, it overrules the
// same objection. Otherwise the partition might never settle. Safe for concurrent use.
type upheldObjections struct {
	mu  sync.Mutex
	all []upheldObjection // the latest one is last
}

func (u *upheldObjections) add(o upheldObjection) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.all = slices.DeleteFunc(u.all, func(earlier upheldObjection) bool { return earlier.follower == o.follower })
	u.all = append(u.all, o)
}

func (u *upheldObjections) contains(follower int32, end logend.End) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.ContainsFunc(u.all, func(o upheldObjection) bool { return o.follower == follower && o.log.End == end })
}

// latest returns the follower's log of the latest objection, or the zero value.
func (u *upheldObjections) latest() logend.Log {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.all) == 0 {
		return logend.Log{}
	}
	return u.all[len(u.all)-1].log
}
