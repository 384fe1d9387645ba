package controller

import (
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// broker is a live broker, in one registration.
type broker struct {
	zkmeta.LiveBroker
	// shuttingDown is set from the broker's request for a controlled shutdown until its
	// registration ends. The broker keeps the partitions that it still leads, and gets no
	// new ones.
	shuttingDown bool
	// hasResponded is set when the broker has responded to this controller. Without a response it
	// may be down, although its session is still alive.
	hasResponded bool
	// returning is set while the broker gets back the partitions for which it is the preferred leader; see updateReturning.
	returning bool
	// offline holds the replicas whose log directory has failed.
	offline map[protocol.TopicPartition]bool
	outbox  *outbox // sends requests to the broker; nil if the broker does not have the controller's listener
}

func (s *state) liveBrokers() []zkmeta.LiveBroker {
	all := make([]zkmeta.LiveBroker, 0, len(s.brokers))
	for _, b := range s.brokers {
		all = append(all, b.LiveBroker)
	}
	slices.SortFunc(all, func(a, b zkmeta.LiveBroker) int { return int(a.ID) - int(b.ID) })
	return all
}

func (s *state) shuttingDown(id int32) bool {
	b, live := s.brokers[id]
	return live && b.shuttingDown
}

func (s *state) brokerAvailable(id int32) bool {
	b, live := s.brokers[id]
	return live && !b.shuttingDown
}

// brokerAvailableWithEpoch reports whether a broker is available and its registration has this
// epoch. The epoch −1 matches any.
func (s *state) brokerAvailableWithEpoch(id int32, epoch int64) bool {
	return s.brokerAvailable(id) && (epoch < 0 || epoch == s.brokers[id].Epoch)
}

// onlineOrShuttingDown reports whether a replica's broker is live and its log directory
// works.
func (s *state) onlineOrShuttingDown(id int32, tp protocol.TopicPartition) bool {
	b, live := s.brokers[id]
	return live && !b.offline[tp]
}

// deadOrDirFailed is the opposite of onlineOrShuttingDown. It is false for a broker that is only shutting down.
func (s *state) deadOrDirFailed(id int32, tp protocol.TopicPartition) bool {
	return !s.onlineOrShuttingDown(id, tp)
}

// online reports whether a replica's broker is live and not shutting down, and its log directory works.
func (s *state) online(id int32, tp protocol.TopicPartition) bool {
	return s.onlineOrShuttingDown(id, tp) && !s.shuttingDown(id)
}

func (s *state) onlineReplica(p *partition) func(int32) bool {
	return func(id int32) bool { return s.online(id, p.TopicPartition) }
}
