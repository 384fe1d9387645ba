package api

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/broker/fetch"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
)

// This file turns a decoded Fetch request into the request of package fetch. The decoded request, parsed, is a cursor over the
// request's bytes: nextTopic and nextPartition move it.

// newRequest converts parsed for package fetch. The result must not point into the request's body, which is released while the fetch
// waits. The names of existing topics come from the snapshot, so that a session does not keep a copy for each partition.
func (h *fetchRecords) newRequest(r *server.Request, parsed *fetchRequest, buffer []fetch.PartitionRequest) *fetch.Request {
	byID := parsed.version >= 13
	req := &fetch.Request{
		SessionID:    parsed.sessionID,
		SessionEpoch: parsed.sessionEpoch,
		ByID:         byID,
		Partitions:   slices.Grow(buffer, parsed.partitionCount),
		MaxWait:      time.Duration(parsed.maxWaitMS) * time.Millisecond,
		MinBytes:     parsed.minBytes,
		MaxBytes:     parsed.maxBytes,
		HardLimits:   parsed.version < 3,
		Reader: fetch.Reader{
			ReplicaID: parsed.replicaID, BrokerEpoch: parsed.replicaEpoch, ReadCommitted: parsed.readCommitted,
			FollowerAllowed: parsed.version >= 11, WithoutGaps: parsed.stumblesOverGaps(), ClientID: r.Header.ClientID,
			HidesLastGap: parsed.replicaID == replica.Consumer && !parsed.wantsLastGap && !r.IsBrokerRead(),
		},
		Subject: r.Subject(),
	}
	s := h.view.Snapshot()
	if !req.Reader.IsFollower() {
		req.Client = r.Client()
		settings := h.settings.Broker()
		req.MaxBytes = min(req.MaxBytes, settings.Fetch.MaxBytes)
		if settings.Fetch.NearestReplica && len(parsed.rack) > 0 {
			req.Reader.Rack = knownRack(s, parsed.rack)
			req.Reader.Listener = r.Listener.Name
		}
	}
	for parsed.nextTopic() {
		topic, id := resolveTopic(s, byID, parsed)
		for parsed.nextPartition() {
			p := &parsed.partition
			req.Partitions = append(req.Partitions, fetch.PartitionRequest{
				Key: fetch.Key{Topic: topic, ID: id, Partition: p.partition},
				PartitionData: fetch.PartitionData{
					Offset: p.offset, LogStart: p.logStart, MaxBytes: p.maxBytes,
					CurrentLeaderEpoch: optionalEpoch(p.currentLeaderEpoch), LastFetchedEpoch: optionalEpoch(p.lastFetchedEpoch),
				},
			})
		}
	}
	for parsed.nextForgottenTopic() {
		topic, id := resolveTopic(s, byID, parsed)
		for parsed.nextForgottenPartition() {
			req.Forgotten = append(req.Forgotten, fetch.Key{Topic: topic, ID: id, Partition: parsed.partition.partition})
		}
	}
	return req
}

// knownRack returns the rack's name if a broker is in it, else "". It copies nothing from the request,
// because a rack can be as long as the client likes.
func knownRack(s *cluster.Snapshot, rack []byte) string {
	for _, b := range s.Brokers() {
		if b.Rack == string(rack) {
			return b.Rack
		}
	}
	return ""
}

func resolveTopic(s *cluster.Snapshot, byID bool, parsed *fetchRequest) (string, protocol.TopicID) {
	if byID {
		if t, ok := s.TopicByID(parsed.topicID); ok {
			return t.Name, parsed.topicID
		}
		return "", parsed.topicID
	}
	if t, ok := s.Topic(string(parsed.topic)); ok {
		return t.Name, protocol.TopicID{}
	}
	return string(parsed.topic), protocol.TopicID{}
}

// optionalEpoch converts a leader epoch of a Fetch request, where any negative number means none. In
// other requests only −1 does.
func optionalEpoch(epoch int32) int32 {
	return max(epoch, replica.NoEpoch)
}

// stumblesOverGaps reports whether the client must not get the empty batches that fill a gap in the log, for one of these reasons:
//
//   - The old message formats have no empty batch. librdkafka takes the padding that replaces it for a message that is too large.
//   - kafka-go 0.4 goes back to offset 1 if a response has only an empty batch. It uses version 10 without a session.
func (f *fetchRequest) stumblesOverGaps() bool {
	return f.version < 4 || f.version == 10 && f.sessionEpoch == noSessionEpoch
}
