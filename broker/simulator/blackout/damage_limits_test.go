package blackout

import (
	"path"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/damagetest"
)

// The manual names two results of one damaged disk that brokers cannot avoid. This file allows exactly these.

// operatorPatience is how long an operator watches the victim's open damage. A repair is tried at least every 15 seconds.
const operatorPatience = 20 * time.Second

// skipOnlyReplicas acts as an operator. It skips damaged records of the victim that no other replica has ever replicated. The checker still
// fails if they were committed.
func (s *damageSite) skipOnlyReplicas() {
	b := s.victim.Broker()
	for deadline := time.Now().Add(operatorPatience); b != nil && time.Now().Before(deadline); time.Sleep(time.Second) {
		open := b.Parts().Store.Damage.Current()
		if len(open) == 0 {
			return
		}
		for _, d := range open {
			tp := protocol.TopicPartition{Topic: d.Topic, Partition: d.Partition}
			if d.State == replicastatus.DamageUnrepairable && b.Leads(tp) && s.onlyVictimReaches(tp, d.From) {
				s.skipped = append(s.skipped, span{tp, d.From, d.To})
				s.Note("an operator skips offset %d of %v, with the error %v", d.From, tp, s.skip(tp))
			}
		}
	}
}

// onlyVictimReaches reports whether all other brokers run, and their logs end at or before an offset.
func (s *damageSite) onlyVictimReaches(tp protocol.TopicPartition, offset int64) bool {
	return !slices.ContainsFunc(s.Nodes, func(n *simulator.Node) bool {
		b := n.Broker()
		if b == nil {
			return true
		}
		log, found := b.Parts().Store.Log(tp)
		return n != s.victim && (!found || log.EndOffset() > offset)
	})
}

func (s *damageSite) skip(tp protocol.TopicPartition) error {
	client := s.Client()
	defer client.Close()
	plan, err := admin.PlanDamageSkip(s.T.Context(), client, tp)
	if err != nil {
		return err
	}
	_, err = plan.Run(s.T.Context(), client)
	return err
}

// wasSkipped reports whether a loss lies in skipped damage. Its report is right although nobody has seen the records.
func (s *damageSite) wasSkipped(loss span) bool {
	return slices.ContainsFunc(s.skipped, func(skipped span) bool {
		return skipped.has(place{loss.TopicPartition, loss.from}) && loss.to <= skipped.to
	})
}

// noteRaise remembers a later leader epoch in a last batch, if a crash may have taken that epoch from the list.
func (s *damageSite) noteRaise(m moment, d damagetest.Damage) {
	if d.Raise != nil && slices.Contains([]moment{beforeKill, afterKill, afterPowerLoss, afterAllRebooted}, m) {
		s.raises = append(s.raises, raise{partition: path.Dir(d.Path), EpochRaise: *d.Raise})
	}
}

// raise is a damaged leader epoch that a recovery must believe, if the partition has reached it.
type raise struct {
	damagetest.EpochRaise
	partition string
}

// undoRaises gives such batches of a replica's log their right epochs back.
func (s *site) undoRaises(end *endState, tp protocol.TopicPartition, log damagetest.Log, leader *simulator.Node) {
	state, known := leader.Broker().Parts().View.Snapshot().Partition(tp)
	for _, r := range s.raises {
		rest := log.From(r.Offset)
		if !known || r.partition != tp.String() || r.To > state.LeaderEpoch || len(rest) == 0 {
			continue
		}
		if b := rest[0]; b.BaseOffset() == r.Offset && b.LeaderEpoch() == r.To {
			b.SetLeaderEpoch(r.From)
			end.raised = append(end.raised, place{tp, r.Offset})
		}
	}
}
