package group

import (
	"slices"
	"time"
)

// streamsMember is a member of a streams group.
//
// It is stored in three records: its profile, its target and its progress.
type streamsMember struct {
	assignee[task]
	streamsProfile
	stop stopOrder // whether the member is told to shut down
}

// streamsProfile is what a member has said about itself. Its endpoint and its tags are never changed in place.
type streamsProfile struct {
	rack                 string // "" stands for null
	clientID, clientHost string
	rebalanceTimeoutMS   int32
	topologyEpoch        int32
	process              string    // the id of the instance
	endpoint             *Endpoint // nil if it has none
	tags                 []ClientTag
}

// Endpoint is the address at which an instance answers interactive queries.
type Endpoint struct {
	Host string
	Port uint16
}

// ClientTag is a label of an instance.
type ClientTag struct{ Key, Value string }

func (p *streamsProfile) equal(q *streamsProfile) bool {
	sameClient := p.rack == q.rack && p.clientID == q.clientID && p.clientHost == q.clientHost
	sameInstance := p.process == q.process && sameEndpoint(p.endpoint, q.endpoint) && slices.Equal(p.tags, q.tags)
	return sameClient && sameInstance && p.rebalanceTimeoutMS == q.rebalanceTimeoutMS && p.topologyEpoch == q.topologyEpoch
}

// sameEndpoint compares two endpoints. Either may be nil.
func sameEndpoint(a, b *Endpoint) bool {
	if a == nil || b == nil {
		return a == b
	}
	return *a == *b
}

// size is an upper bound of the profile's size in a record. It is also about the size of its
// strings in memory.
func (p *streamsProfile) size() memorySize {
	const lengths = 32 // allowance for length prefixes and numeric fields
	n := lengths + len(p.rack) + len(p.clientID) + len(p.clientHost) + len(p.process)
	if p.endpoint != nil {
		n += lengths + len(p.endpoint.Host)
	}
	for _, tag := range p.tags {
		n += lengths + len(tag.Key) + len(tag.Value)
	}
	return memorySize(n)
}

// streamsMemberSize estimates the memory of a member without its tasks. streamsMemberBytes is the fixed part.
func streamsMemberSize(id string, p *streamsProfile) memorySize {
	return streamsMemberBytes + memorySize(len(id)) + p.size()
}

func (m *streamsMember) isClassic() bool        { return false }
func (m *streamsMember) memory() memorySize     { return streamsMemberSize(m.id, &m.streamsProfile) }
func (m *streamsMember) encodeProfile() []byte  { return encodeStreamsProfile(&m.streamsProfile) }
func (m *streamsMember) encodeTarget() []byte   { return encodeStreamsTarget(m.target) }
func (m *streamsMember) encodeProgress() []byte { return encodeStreamsProgress(&m.memberProgress) }

func (m *streamsMember) revocationTimeout() time.Duration {
	return time.Duration(m.rebalanceTimeoutMS) * time.Millisecond
}

// cause describes for the log why this member has caused a rebalance or was removed. The second parameter, the reason that a client
// gives itself, is not used for streams members.
func (m *streamsMember) cause(reason, _ string) cause {
	return cause{reason: reason, memberID: m.id, clientHost: m.clientHost}
}
