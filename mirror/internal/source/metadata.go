package source

import (
	"context"
	"errors"
	"net"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// Metadata is what a source says about its brokers and topics.
type Metadata struct {
	ClusterID string
	Brokers   map[int32]string // host:port
	Topics    map[string]Topic
}

// Topic is a topic of the source.
type Topic struct {
	ID       protocol.TopicID // zero if the source has no ids
	Leaders  []Leader         // by partition
	Internal bool             // the source marks the topic as internal
	Err      error
}

// Leader is the leader of a partition.
type Leader struct {
	Address string // empty if there is none
	Epoch   int32
}

var errMissing = Stop(mirrorstatus.SourceMissing, "the source does not have the topic any more; "+
	"keep its records here with gracchus mirror failover --topics, or delete it")

// metadata sends one Metadata request for the given topics, or for all if topics is nil. It fails if the response comes from
// another cluster than c.ClusterID. While c.ClusterID is empty, any cluster is accepted, except the mirror's own (c.OwnID).
func (c Config) metadata(ctx context.Context, sendRequest sendFunc, topics []string) (*Metadata, error) {
	req := kmsg.NewPtrMetadataRequest()
	if topics != nil {
		topics = lists.Distinct(topics)
		req.Topics = make([]kmsg.MetadataRequestTopic, len(topics))
		for i := range topics {
			req.Topics[i].Topic = &topics[i]
		}
	}
	response, err := sendRequest(ctx, req)
	if err != nil {
		return nil, err
	}
	resp := response.(*kmsg.MetadataResponse)
	m := &Metadata{ClusterID: text.OrEmpty(resp.ClusterID), Brokers: map[int32]string{}, Topics: make(map[string]Topic, len(resp.Topics))}
	switch {
	case m.ClusterID == c.OwnID:
		return nil, Stop(mirrorstatus.WrongCluster, "the source is this cluster itself; correct bootstrap.servers in %s.properties", c.Mirror)
	case m.ClusterID == "" || len(resp.Brokers) == 0:
		return nil, errors.New("a broker of the source does not know its cluster yet")
	case c.ClusterID != "" && m.ClusterID != c.ClusterID:
		return nil, Stop(mirrorstatus.WrongCluster, "the cluster %q responds instead of %q; correct bootstrap.servers in %s.properties",
			m.ClusterID, c.ClusterID, c.Mirror)
	}
	for _, b := range resp.Brokers {
		m.Brokers[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	for i := range resp.Topics {
		m.Topics[text.OrEmpty(resp.Topics[i].Topic)] = m.topic(&resp.Topics[i])
	}
	return m, nil
}

// topic converts one topic of the response. m.Brokers must be filled already.
func (m *Metadata) topic(from *kmsg.MetadataResponseTopic) Topic {
	if from.ErrorCode == kerr.UnknownTopicOrPartition.Code {
		return Topic{Err: errMissing}
	}
	t := Topic{ID: from.TopicID, Leaders: make([]Leader, len(from.Partitions)), Internal: from.IsInternal, Err: ErrorForCode(from.ErrorCode)}
	for _, p := range from.Partitions {
		if p.Partition < 0 || int(p.Partition) >= len(t.Leaders) {
			return Topic{Err: errors.New("the source lists only some of the partitions")}
		}
		t.Leaders[p.Partition] = Leader{m.Brokers[p.Leader], p.LeaderEpoch}
	}
	return t
}

// IsOriginalOf reports whether a local topic with this id can be a copy of t. If the source has no topic ids, any topic can.
func (t Topic) IsOriginalOf(id protocol.TopicID) bool { return t.ID.IsZero() || t.ID == id }

// Leader returns the source's leader of a partition. id is the id of the local copy of the topic. Another id at the source
// means that the topic was deleted and created again there, which is an error.
func (m *Metadata) Leader(tp protocol.TopicPartition, id protocol.TopicID) (Leader, error) {
	switch t, listed := m.Topics[tp.Topic]; {
	case !listed:
		return Leader{}, errNoResult
	case t.Err != nil:
		return Leader{}, t.Err
	case !t.IsOriginalOf(id):
		return Leader{}, Stop(mirrorstatus.SourceReplaced, "the source has a new topic of this name; to copy that one, delete the topic here")
	case int(tp.Partition) >= len(t.Leaders) || t.Leaders[tp.Partition].Address == "":
		return Leader{}, errors.New("the partition has no leader at the source")
	default:
		return t.Leaders[tp.Partition], nil
	}
}
