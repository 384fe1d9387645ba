package copier

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
)

// session is a consumer's side of a fetch session (KIP-227). A request names only the partitions that have changed, so idle
// ones cost nothing. The partitions in the session are called its members. A request with epoch 0 is "full": it names all
// members, and starts a new session.
//
// A member is "behind" if the source has said that it has further records.
type session struct {
	id, epoch int32
	members   map[protocol.TopicPartition]*Partition
	changed   map[protocol.TopicPartition]*Partition       // the members that the next request must name
	forgotten map[protocol.TopicPartition]protocol.TopicID // the partitions that the next request must remove from the session
	names     map[protocol.TopicID]string                  // for responses that identify topics only by id

	partitionBytes int32 // the size limit of each partition in a response
	// first is the first partition of the last request, if that request was full and the partition was behind. Otherwise it is
	// nil. A source must send at least one batch for such a partition, whatever the size limits are. The fetcher checks that it did.
	first *Partition
}

func newSession() *session {
	return &session{
		members: map[protocol.TopicPartition]*Partition{},
		names:   map[protocol.TopicID]string{},
	}
}

// add adds a partition, so that the next response reports on it.
//
// The source's session may still have the partition: it was removed only just now, or p replaces the Partition of an earlier
// leadership. Then add starts a new session. In the old one, the source would see no change, and would leave the partition out of
// its responses until it has new records.
func (s *session) add(p *Partition) {
	if _, forgotten := s.forgotten[p.name]; forgotten || s.members[p.name] != nil {
		s.reset()
	}
	s.names[p.id] = p.name.Topic
	s.put(p)
}

// put makes the partition a member, even if it was removed, and makes the next request send its current offset.
func (s *session) put(p *Partition) {
	if s.changed == nil {
		s.changed = map[protocol.TopicPartition]*Partition{}
	}
	s.members[p.name] = p
	s.changed[p.name] = p
	delete(s.forgotten, p.name)
}

// remove takes a partition out of the session. It does nothing if another Partition of the same name has replaced p.
func (s *session) remove(p *Partition) {
	if s.members[p.name] != p {
		return
	}
	if s.forgotten == nil {
		s.forgotten = map[protocol.TopicPartition]protocol.TopicID{}
	}
	s.forgotten[p.name] = p.id
	delete(s.members, p.name)
	delete(s.changed, p.name)
}

// reset makes the next request replace the session.
func (s *session) reset() { s.epoch = 0 }

func (s *session) list() []*Partition { return slices.Collect(maps.Values(s.members)) }

// limitPartitions sets how many bytes each partition may get. A new limit must be sent for every member, so it starts a new session.
func (s *session) limitPartitions(bytes int32) {
	if bytes != s.partitionBytes {
		s.partitionBytes = bytes
		s.reset()
	}
}

// request returns the next request. A source serves the partitions in the order of the request, and only the first one with
// records may exceed the size limits. A full request therefore begins with the partitions that have waited longest. Within a
// session, the source rotates the order itself.
func (s *session) request(maxBytes int32, wait time.Duration) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	index := map[protocol.TopicID]int{}
	req.SessionID = s.id
	req.SessionEpoch = s.epoch
	req.MinBytes = 1
	req.MaxBytes = maxBytes
	req.MaxWaitMillis = int32(wait.Milliseconds())
	addToRequest := func(p *Partition) {
		q := kmsg.NewFetchRequestTopicPartition()
		q.Partition = p.name.Partition
		q.CurrentLeaderEpoch = p.sourceEpoch
		q.FetchOffset = p.fetchOffset
		q.PartitionMaxBytes = s.partitionBytes
		if p.appendFailed { // its last records could not be appended here, so fetch only little until that works again
			q.PartitionMaxBytes = minFetchBytes
		}
		t := protocol.TopicEntry(&req.Topics, index, p.id,
			func() kmsg.FetchRequestTopic { return kmsg.FetchRequestTopic{Topic: p.name.Topic, TopicID: p.id} })
		t.Partitions = append(t.Partitions, q)
	}
	s.first = nil
	if full := s.epoch == 0; full {
		s.forgotten = nil // a new session has nothing to remove
		for _, p := range s.behind() {
			if s.first == nil {
				s.first = p
			}
			addToRequest(p)
		}
		for _, p := range s.members {
			if !p.isBehind() {
				addToRequest(p)
			}
		}
	} else {
		for _, p := range s.changed {
			addToRequest(p)
		}
	}
	for tp, id := range s.forgotten {
		req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{
			Topic:      tp.Topic,
			TopicID:    id,
			Partitions: []int32{tp.Partition},
		})
	}
	s.changed = nil
	s.forgotten = nil
	return req
}

// behind returns the members that lack records of the source. The one that has waited longest for records comes first.
func (s *session) behind() []*Partition {
	all := slices.DeleteFunc(s.list(), func(p *Partition) bool { return !p.isBehind() })
	slices.SortFunc(all, func(a, b *Partition) int { return cmp.Compare(a.servedTick, b.servedTick) })
	return all
}

// responded updates the session's id and epoch from a response. If it returns an error, the connection must be closed.
func (s *session) responded(resp *kmsg.FetchResponse) error {
	switch {
	case resp.ErrorCode != 0 && s.epoch == 0: // even a full request has failed, so a new session would not help
		return source.ErrorForCode(resp.ErrorCode)
	case resp.ErrorCode != 0: // the source has dropped the session
		s.reset()
	case resp.SessionID == 0: // the source keeps no session, so the next request is full again
		s.id = 0
		s.epoch = 0
	default:
		s.id = resp.SessionID
		s.epoch = s.epoch%math.MaxInt32 + 1 // after the highest epoch comes 1, because 0 means a full request
	}
	return nil
}

// find returns the member that a part of a response is for, or nil. If the response has a topic id in place of the name, the id must
// be the member's, and not that of an earlier topic of the same name.
func (s *session) find(t *kmsg.FetchResponseTopic, partition int32) *Partition {
	p := s.members[protocol.TopicPartition{Topic: cmp.Or(t.Topic, s.names[t.TopicID]), Partition: partition}]
	if p == nil || (t.Topic == "" && t.TopicID != p.id) {
		return nil
	}
	return p
}
