package objects

import (
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

const manifestVersion = "1"

// manifestJSON is the stored form of a manifest. Add no key, because Aiven's tiered storage plugin refuses unknown ones.
type manifestJSON struct {
	Version     string          `json:"version"`
	Chunks      chunkIndexJSON  `json:"chunkIndex"`
	Indexes     indexesJSON     `json:"segmentIndexes"`
	Compression bool            `json:"compression"`
	Encryption  *encryptionJSON `json:"encryption,omitempty"`
	Segment     *segmentJSON    `json:"remoteLogSegmentMetadata"`
}

type indexesJSON struct {
	Offset   *extent `json:"offset"`
	Time     *extent `json:"timestamp"`
	Snapshot *extent `json:"producerSnapshot"`
	Epochs   *extent `json:"leaderEpoch"`
	Txn      *extent `json:"transaction"`
}

// extent is the place of one index.
type extent struct {
	Position int32 `json:"position"`
	Size     int32 `json:"size"`
}

type segmentJSON struct {
	Identity       identityJSON    `json:"remoteLogSegmentId"`
	Start          int64           `json:"startOffset"`
	End            int64           `json:"endOffset"`
	MaxTimestamp   int64           `json:"maxTimestampMs"`
	Broker         int32           `json:"brokerId"`
	EventTimestamp int64           `json:"eventTimestampMs"`
	Epochs         map[int32]int64 `json:"segmentLeaderEpochs"` // the first offset of each leader epoch
}

type identityJSON struct {
	Partition struct {
		TopicID string        `json:"topicId"`
		Name    partitionJSON `json:"topicPartition"`
	} `json:"topicIdPartition"`
	ID string `json:"id"`
}

type partitionJSON struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

func identityOf(s *remote.Segment) identityJSON {
	j := identityJSON{ID: s.ID.String()}
	j.Partition.TopicID = s.Partition.TopicID.String()
	j.Partition.Name = partitionJSON(s.Partition.TopicPartition)
	return j
}

func encodeSegment(s *remote.Segment) *segmentJSON {
	j := &segmentJSON{
		Identity:       identityOf(s),
		Start:          s.Start,
		End:            s.End,
		MaxTimestamp:   s.MaxTimestamp,
		Broker:         s.Broker,
		EventTimestamp: s.EventTimestamp,
		Epochs:         map[int32]int64{},
	}
	for _, e := range s.Epochs {
		j.Epochs[e.Epoch] = e.Start
	}
	return j
}

// decode validates j and returns its segment. In the errors, "it" is the manifest.
func (j *segmentJSON) decode() (*remote.Segment, error) {
	if j == nil {
		return nil, errors.New("it has no remoteLogSegmentMetadata")
	}
	topicID, topicErr := protocol.ParseTopicID(j.Identity.Partition.TopicID)
	id, idErr := protocol.ParseTopicID(j.Identity.ID)          // a segment id has the same format as a topic id
	validOffsets := j.Start <= j.End && j.End != math.MaxInt64 // End is the last offset, and End+1 must not overflow
	if topicErr != nil || idErr != nil || !validOffsets || len(j.Epochs) == 0 {
		return nil, errors.New("its ids, offsets or leader epochs are invalid")
	}
	s := &remote.Segment{
		Partition:      &remote.Partition{TopicPartition: protocol.TopicPartition(j.Identity.Partition.Name), TopicID: topicID},
		ID:             remote.SegmentID(id),
		Start:          j.Start,
		End:            j.End,
		MaxTimestamp:   j.MaxTimestamp,
		EventTimestamp: j.EventTimestamp,
		Broker:         j.Broker,
		State:          remote.CopyFinished,
	}
	previous := j.Start
	for _, epoch := range slices.Sorted(maps.Keys(j.Epochs)) {
		start := j.Epochs[epoch]
		if epoch < 0 || start < previous || start > j.End+1 { // an epoch that begins at End+1 has no records in the segment
			return nil, errors.New("its leader epochs are out of order, or outside the segment")
		}
		s.Epochs = append(s.Epochs, remote.Epoch{Epoch: epoch, Start: start})
		previous = start
	}
	return s, nil
}
