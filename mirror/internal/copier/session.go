package copier

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
)

// session is a consumer's side of a fetch session (KIP-227). A request names only the partitions that have changed, so
// idle ones cost nothing.
type session struct {
	id, epoch int32
	members   map[protocol.TopicPartition]*Partition
	changed   map[protocol.TopicPartition]*Partition
	forgotten []*Partition
	names     map[protocol.TopicID]string
}

func newSession() *session {
	return &session{members: map[protocol.TopicPartition]*Partition{}, names: map[protocol.TopicID]string{}}
}

// put adds a partition, or sends its new position.
func (s *session) put(p *Partition) {
	if old := s.members[p.name]; old != nil && old.id != p.id {
		s.reset() // the topic was deleted and created again
	}
	if s.changed == nil {
		s.changed = map[protocol.TopicPartition]*Partition{}
	}
	s.members[p.name], s.changed[p.name], s.names[p.id] = p, p, p.name.Topic
}

func (s *session) remove(p *Partition) {
	if s.members[p.name] == p {
		delete(s.members, p.name)
		delete(s.changed, p.name)
		s.forgotten = append(s.forgotten, p)
	}
}

// reset makes the next request replace the session.
func (s *session) reset() { s.epoch = 0 }

// request returns the next request. Its partitions are in random order, so none starves if the source keeps no session.
func (s *session) request(maxBytes int32, wait time.Duration) *kmsg.FetchRequest {
	if slices.ContainsFunc(s.forgotten, func(p *Partition) bool { return s.members[p.name] != nil && s.members[p.name] != p }) {
		s.reset()
	}
	if s.epoch == 0 {
		s.changed, s.forgotten = s.members, nil
	}
	req, index := kmsg.NewPtrFetchRequest(), map[protocol.TopicID]int{}
	req.SessionID, req.SessionEpoch = s.id, s.epoch
	req.MinBytes, req.MaxBytes, req.MaxWaitMillis = 1, maxBytes, int32(wait.Milliseconds())
	for tp, p := range s.changed {
		q := kmsg.NewFetchRequestTopicPartition()
		q.Partition, q.CurrentLeaderEpoch, q.FetchOffset, q.PartitionMaxBytes = tp.Partition, p.sourceEpoch, p.offset, responseBytes
		if p.rejected {
			q.PartitionMaxBytes = leastBytes
		}
		t := protocol.TopicEntry(&req.Topics, index, p.id, func() kmsg.FetchRequestTopic { return kmsg.FetchRequestTopic{Topic: tp.Topic, TopicID: p.id} })
		t.Partitions = append(t.Partitions, q)
	}
	for _, p := range s.forgotten {
		if s.members[p.name] == nil {
			req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{Topic: p.name.Topic, TopicID: p.id, Partitions: []int32{p.name.Partition}})
		}
	}
	s.changed, s.forgotten = nil, nil
	return req
}

// responded takes the session's part of a response. An error is about the whole connection.
func (s *session) responded(resp *kmsg.FetchResponse) error {
	switch {
	case resp.ErrorCode != 0 && s.epoch == 0:
		return source.ErrorForCode(resp.ErrorCode)
	case resp.ErrorCode != 0: // the source has dropped the session
		s.reset()
	case resp.SessionID == 0:
		s.id, s.epoch = 0, 0
	default:
		s.id, s.epoch = resp.SessionID, s.epoch%math.MaxInt32+1
	}
	return nil
}

// find returns the member that a part of a response is for, or nil.
func (s *session) find(t *kmsg.FetchResponseTopic, partition int32) *Partition {
	p := s.members[protocol.TopicPartition{Topic: cmp.Or(t.Topic, s.names[t.TopicID]), Partition: partition}]
	if p == nil || t.Topic == "" && t.TopicID != p.id {
		return nil
	}
	return p
}
