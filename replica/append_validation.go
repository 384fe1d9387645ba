package replica

import (
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// validate checks the records of an append. It returns them as one batch, and the batch's append time.
func (p *Partition) validate(records []byte, cfg *config.Topic, req AppendRequest) (b record.Batch, appendTime int64, err error) {
	if req.Writer == relayStateWriter || req.Writer == settlementWriter { // this broker has built the batch for itself, so it needs no check
		return records, record.NoTimestamp, nil
	}
	b, appendTime, err = record.ValidateForLeader(records, leaderRules(p.tp, cfg, req, time.Now().UnixMilli()))
	// With Oversize, a batch that a broker writes, such as a dead letter, is allowed to exceed max.message.bytes.
	if req.Oversize && errors.Is(err, kerr.MessageTooLarge) {
		return record.ValidateForLeader(records, oversizeRules(p.tp, cfg, req, time.Now().UnixMilli()))
	}
	return b, appendTime, err
}

// leaderRules returns the validation rules that follow from a topic's configuration.
func leaderRules(tp protocol.TopicPartition, cfg *config.Topic, req AppendRequest, nowMS int64) record.LeaderRules {
	rules := record.LeaderRules{
		Origin:          req.Origin,
		ProduceVersion:  req.ProduceVersion,
		Partition:       tp,
		MaxMessageBytes: cfg.MaxMessageBytes,
		SegmentBytes:    cfg.SegmentBytes,
		Compacted:       cfg.Compact,
		TimestampType:   record.TimestampType(cfg.MessageTimestampType),
		BeforeMaxMS:     cfg.TimestampBeforeMaxMS,
		AfterMaxMS:      cfg.TimestampAfterMaxMS,
		NowMS:           nowMS,
		TargetCodec:     record.CompressionProducer,
		TargetLevel:     record.DefaultLevel,
		Full:            cfg.FullValidation,
		BuiltHere:       req.Writer.isThisBroker(),
	}
	// The limit of a compressed record is for producers. A broker passes on records that a topic has accepted, and adds
	// headers.
	if !req.Writer.isBroker() {
		rules.MaxRecordBytes = cfg.MaxRecordBytes
	}
	if codec, ok := record.ParseCodec(cfg.CompressionType); ok { // "producer" is not a codec
		rules.TargetCodec = codec
		switch codec {
		case record.Gzip:
			rules.TargetLevel = int(cfg.CompressionGzipLevel)
		case record.LZ4:
			rules.TargetLevel = int(cfg.CompressionLZ4Level)
		case record.Zstd:
			rules.TargetLevel = int(cfg.CompressionZstdLevel)
		}
	}
	return rules
}

// oversizeRules returns the rules for a batch that exceeds max.message.bytes and is allowed to. The batch keeps its
// codec, because another codec can make it a thousand times as large.
func oversizeRules(tp protocol.TopicPartition, cfg *config.Topic, req AppendRequest, nowMS int64) record.LeaderRules {
	rules := leaderRules(tp, cfg, req, nowMS)
	rules.MaxMessageBytes = math.MaxInt32
	rules.MaxDecompressed = math.MaxInt32
	rules.TargetCodec = record.CompressionProducer
	return rules
}
