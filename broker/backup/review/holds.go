package review

import (
	"github.com/gracchus-mq/gracchus/protocol"
)

// hasStrays reports whether a broker has a stray log of the topic that the operator has not given up.
func (s *State) hasStrays(topic string) bool {
	for _, r := range s.Reports[topic] {
		if len(r.Strays) > 0 && !r.Discard {
			return true
		}
	}
	return false
}

// isOnHold reports whether a topic's settings await the operator's confirmation, or the topic has stray logs.
func (s *State) isOnHold(topic string) bool {
	return s.Topics[topic].needsConfirmation() || s.hasStrays(topic)
}

// lostRelay reports whether the logs show that a topic is a relay topic, and the backup lacks its relay settings.
func (s *State) lostRelay(topic string) bool { return s.Topics[topic].Relay == RelayLost }

// mustStayLeaderless reports whether a restored partition must get no leader. That is so if a stray log may have its records, or
// if none of its replicas has a log. Otherwise new records would take the offsets of the old ones.
func (s *State) mustStayLeaderless(tp protocol.TopicPartition) bool {
	for _, r := range s.Reports[tp.Topic] {
		if r.Discard { // the operator has given up this broker's stray logs
			continue
		}
		for partition, reason := range r.Strays {
			// A log of another topic with the same name blocks all partitions of the topic.
			if partition == tp.Partition || reason == OtherID {
				return true
			}
		}
	}
	return s.waitsWithoutLog(tp)
}

// waitsWithoutLog reports whether no replica of a partition had a log, and the operator has not confirmed that it
// begins empty.
func (s *State) waitsWithoutLog(tp protocol.TopicPartition) bool {
	if t, restored := s.Topics[tp.Topic]; !restored || t.Confirmed {
		return false
	}
	reports := s.Reports[tp.Topic]
	// Any broker that misses its log has listed all of the partition's replicas. Each of them must have reported its log as missing.
	var replicas []int32
	for _, r := range reports {
		if replicas = r.Missing[tp.Partition]; len(replicas) > 0 {
			break
		}
	}
	for _, broker := range replicas {
		if mayHaveLog := reports[broker].Missing[tp.Partition] == nil; mayHaveLog {
			return false
		}
	}
	return len(replicas) > 0
}
