package api

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
)

const (
	// consumerID is the replica id of clients. They see only committed records.
	consumerID = -1
	// debuggingConsumer is the replica id of tools that may read from any replica.
	debuggingConsumer = -2
)

// maxRepeats is how often a request of version 0 may name the same partition. Later versions may name it only once. Kafka
// has no limit, but then one request could ask for gigabytes of offsets.
const maxRepeats = 10

// listOffsets finds offsets by timestamp, and the first and last offsets of partitions. It first answers all that it can
// without waiting. Then it waits for the searches that need tiered storage, which overwrite their partitions' results.
func (h *replicaHandlers) listOffsets(
	ctx context.Context, r *server.Request, req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse,
) error {
	times := map[protocol.TopicPartition]int{} // how often the request names each partition
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			times[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}]++
		}
	}
	maxTimes := 1
	if r.Header.Version == 0 {
		maxTimes = maxRepeats
	}
	var mayDescribe server.Verdict
	if !r.IsBrokerRead() { // a broker that reads for its own work needs no right on the topics
		mayDescribe = authorizeAll(r, acl.Describe, acl.Topic, req.Topics, func(t *kmsg.ListOffsetsRequestTopic) string { return t.Topic })
	}
	var searches []remoteSearch
	for n, t := range req.Topics {
		out := kmsg.ListOffsetsResponseTopic{Topic: t.Topic, Partitions: make([]kmsg.ListOffsetsResponseTopicPartition, len(t.Partitions))}
		for i := range t.Partitions {
			tp := protocol.TopicPartition{Topic: t.Topic, Partition: t.Partitions[i].Partition}
			p := &out.Partitions[i]
			p.Default()
			p.Partition = tp.Partition
			var err error
			switch {
			case !mayDescribe.Allows(n):
				err = kerr.TopicAuthorizationFailed
			case times[tp] > maxTimes:
				err = kerr.InvalidRequest
			default:
				err = h.listOffset(r, req, tp, &t.Partitions[i], p, &searches)
			}
			p.ErrorCode = h.listOffsetsCode(r.Header.Version, err)
		}
		resp.Topics = append(resp.Topics, out)
	}
	if len(searches) > 0 {
		h.searchRemote(ctx, r, req, searches)
	}
	return nil
}

// listOffset handles one partition. If the search must wait for a download from tiered storage, it adds the partition to
// searches, and returns a retriable error for the time being. After an error, out has no offset.
func (h *replicaHandlers) listOffset(
	r *server.Request, req *kmsg.ListOffsetsRequest, tp protocol.TopicPartition,
	q *kmsg.ListOffsetsRequestTopicPartition, out *kmsg.ListOffsetsResponseTopicPartition, searches *[]remoteSearch,
) error {
	version := r.Header.Version
	if !supportsTimestamp(version, q.Timestamp) {
		return kerr.UnsupportedVersion
	}
	p, err := h.replicas.Partition(tp)
	if err != nil {
		return err
	}
	wanted := replica.ListOffsetsRequest{
		Timestamp:          q.Timestamp,
		CurrentLeaderEpoch: replica.NoEpoch,
		Client:             req.ReplicaID == consumerID,
		ReadCommitted:      version >= 2 && req.IsolationLevel == 1,
		HidesLastGap:       !protocol.WantsLastGap(&req.UnknownTags) && !r.IsBrokerRead(),
		FollowerAllowed:    req.ReplicaID == debuggingConsumer,
	}
	if version == 0 { // this version asks for a list of offsets before the timestamp
		if q.MaxNumOffsets < 0 {
			return kerr.UnknownServerError // as Kafka does
		}
		out.OldStyleOffsets, err = p.OffsetsBefore(wanted, int(q.MaxNumOffsets))
		return err
	}
	if version >= 4 {
		wanted.CurrentLeaderEpoch = q.CurrentLeaderEpoch
	}
	found, err := p.ListOffsets(wanted)
	if errors.Is(err, replica.ErrDownloading) {
		*searches = append(*searches, remoteSearch{partition: p, request: wanted, out: out})
	}
	setListedOffset(out, found)
	return err
}

func setListedOffset(out *kmsg.ListOffsetsResponseTopicPartition, found replica.ListedOffset) {
	out.Offset = found.Offset
	out.Timestamp = found.Timestamp
	out.LeaderEpoch = found.LeaderEpoch
}

// supportsTimestamp reports whether the version of the request supports a timestamp. Negative timestamps are codes for special
// offsets, and later versions have added codes.
func supportsTimestamp(version int16, ts int64) bool {
	switch ts {
	case replica.MaxTimestamp:
		return version >= 7
	case replica.EarliestLocal:
		return version >= 8
	case replica.LatestTiered:
		return version >= 9
	case replica.EarliestPendingUpload:
		return version >= 11
	}
	return ts >= replica.Earliest // all versions know Earliest (−2), Latest (−1) and real times
}

// listOffsetsCode returns the error code for a version. Clients before version 5 do not know
// OFFSET_NOT_AVAILABLE.
func (h *replicaHandlers) listOffsetsCode(version int16, err error) int16 {
	if version < 5 && errors.Is(err, kerr.OffsetNotAvailable) {
		return kerr.LeaderNotAvailable.Code
	}
	return h.codes.of(err)
}
