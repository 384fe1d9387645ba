package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

// replicaNews collects what the brokers' responses to LeaderAndIsr say about their replicas.
type replicaNews struct {
	failed    map[replicaID]bool // the replicas that went offline
	affected  []*partition       // the partition of each failed replica
	recovered []*partition       // the partitions whose offline replica works again, for example because its disk has space again
	confirmed []*partition       // the partitions whose leaders have just confirmed, so that offline replicas can leave the ISR
}

// handleResponses acts on the brokers' responses, and then goes on with the deletion of topics.
func (t *term) handleResponses(responses []brokerResponse) error {
	news := replicaNews{failed: map[replicaID]bool{}}
	for _, r := range responses {
		b, live := t.st.brokers[r.broker]
		if !live || b.Epoch != r.brokerEpoch || r.controllerEpoch != t.claim.Epoch {
			continue // the response is outdated: the broker's registration, or the controller epoch of the request, has ended
		}
		b.hasResponded = true
		if r.afterFailure { // the broker is reachable again, so it can take back the partitions whose preferred leader it is
			t.elector.rebalanceSoon()
		}
		for _, result := range r.roles {
			t.recordRoleResponse(&news, b, result)
		}
		t.deleter.handleResponse(r)
	}
	if err := t.actOnReplicaNews(news); err != nil {
		return err
	}
	return t.deleter.resume()
}

func (t *term) recordRoleResponse(news *replicaNews, b *broker, result roleResponse) {
	tp := result.key()
	p, known := t.st.partition(tp)
	if !known || p.status == statusDeleting {
		return
	}
	switch {
	case result.errorCode == kerr.KafkaStorageError.Code && !b.offline[tp]:
		b.offline[tp] = true
		news.failed[replicaID{tp, b.ID}] = true
		if p.hasStateZnode && slices.Contains(p.assignment.Replicas, b.ID) { // without a state, there is no ISR to change
			news.affected = append(news.affected, p)
		}
	case result.errorCode == 0 && b.offline[tp]:
		delete(b.offline, tp)
		news.recovered = append(news.recovered, p)
	}
	if result.leader != b.ID {
		return
	}
	if justConfirmed := t.st.handleLeaderResponse(p, result); justConfirmed {
		news.confirmed = append(news.confirmed, p)
	}
	if p.move != nil { // the leader's response may allow the next step of a reassignment
		t.st.queueMove(p)
	}
}

func (t *term) actOnReplicaNews(news replicaNews) error {
	if err := t.onLeadersConfirmed(news.confirmed); err != nil {
		return err
	}
	if len(news.failed) > 0 {
		sortPartitions(news.affected)
		isFailed := func(id int32, tp protocol.TopicPartition) bool { return news.failed[replicaID{tp, id}] }
		if err := t.onReplicasOffline(slices.Compact(news.affected), isFailed); err != nil {
			return err
		}
	}
	if len(news.failed) > 0 || len(news.recovered) > 0 {
		t.st.queueAllMoves() // the next step of a reassignment depends on which replicas are online
	}
	if len(news.recovered) > 0 {
		sortPartitions(news.recovered)
		t.announceOnlineReplicas(slices.Compact(news.recovered)) // if the replica is in the ISR already, no other update tells the brokers
		return t.electLeaderless()
	}
	return nil
}
