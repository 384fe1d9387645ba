package deadletters

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// targetSettings are the settings of a topic that gets letters back.
type targetSettings struct {
	maxBytes  int // max.message.bytes; 0 if it is not known
	compacted bool
}

// describeTargets asks for the settings of the targets. A user without the right to that can still send letters.
func (r *Resender) describeTargets(ctx context.Context) error {
	r.settings, r.Unchecked = map[string]targetSettings{}, nil
	if len(r.Targets) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	described, err := r.Admin.DescribeTopicConfigs(ctx, r.Targets.Topics()...)
	if err != nil && !errors.As(err, new(*kadm.AuthError)) {
		return fmt.Errorf("ask for the settings of the queue's topics: %w", err)
	}
	for _, topic := range described {
		for _, c := range topic.Configs {
			s := r.settings[topic.Name]
			switch c.Key {
			case "max.message.bytes":
				s.maxBytes, _ = strconv.Atoi(c.MaybeValue())
			case "cleanup.policy":
				s.compacted = strings.Contains(c.MaybeValue(), "compact")
			}
			r.settings[topic.Name] = s
		}
	}
	return nil
}

// noteUnchecked notes a topic that gets a record with a key, if its settings are unknown.
func (r *Resender) noteUnchecked(topic string) {
	if _, known := r.settings[topic]; !known && !r.SendSuperseded && !slices.Contains(r.Unchecked, topic) {
		r.Unchecked = append(r.Unchecked, topic)
	}
}

// batchBytes returns the size up to which letters share a transaction. A larger record goes alone.
func (r *Resender) batchBytes() int {
	most := maxBytes
	for _, s := range r.settings {
		if s.maxBytes > 0 {
			most = min(most, s.maxBytes/2)
		}
	}
	return most
}

// place is a partition of a target.
type place struct {
	topic     string
	partition int32
}

// latest has, for some keys of a partition, the offset of the last record with that key, or −1.
type latest map[[sha256.Size]byte]int64

// maxKeys is how many keys a run looks up in one pass over the targets.
const maxKeys = 100_000

// checks reports whether the key of a letter is looked up.
func (p *partitionRun) checks(record *kgo.Record, l Letter) bool {
	return !p.SendSuperseded && l.Outcome == Sent && record.Key != nil && p.settings[l.Topic].compacted && p.Targets.Lookup(l.Topic, l.SourcePartition)
}

// isSuperseded reports whether a letter's record is not the last with its key. If none has the key, compaction
// may have removed the record together with a later tombstone.
func (p *partitionRun) isSuperseded(record *kgo.Record, l Letter) bool {
	return p.checks(record, l) && p.latest[place{l.Topic, l.SourcePartition}][sha256.Sum256(record.Key)] != l.SourceOffset
}

// lookUpKeys finds the last records with the keys of the next letters for compacted topics. It returns the
// offset after these letters.
func (p *partitionRun) lookUpKeys(ctx context.Context) (end int64, err error) {
	p.latest, end = map[place]latest{}, p.end
	if p.SendSuperseded || !slices.ContainsFunc(p.Targets.Topics(), func(topic string) bool { return p.settings[topic].compacted }) {
		return end, nil
	}
	from, keys := map[place]int64{}, 0
	err = p.Read(ctx, p.Topic, p.partition, p.next, p.end, func(records []*kgo.Record) error {
		for _, record := range records {
			l := parse(record, p.Group)
			if !p.checks(record, l) {
				continue
			}
			if keys++; keys > maxKeys {
				end = record.Offset
				return errEnough
			}
			at := place{l.Topic, l.SourcePartition}
			if p.latest[at] == nil {
				p.latest[at], from[at] = latest{}, l.SourceOffset
			}
			p.latest[at][sha256.Sum256(record.Key)], from[at] = -1, min(from[at], l.SourceOffset)
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return 0, err
	}
	for at, first := range from {
		if err := p.findLatest(ctx, at, first); err != nil {
			return 0, fmt.Errorf("looking for newer values in the compacted topic %s: %w", at.topic, err)
		}
	}
	return end, nil
}

// findLatest reads a target from an offset on. What an interrupted run has sent is no newer value.
func (p *partitionRun) findLatest(ctx context.Context, at place, from int64) error {
	now, err := p.listEnds(ctx, []string{at.topic})
	end := now[at.topic][at.partition].Offset
	if err != nil || from >= end {
		return err
	}
	return p.Read(ctx, at.topic, at.partition, from, end, func(records []*kgo.Record) error {
		for _, record := range records {
			key := sha256.Sum256(record.Key)
			if _, wanted := p.latest[at][key]; wanted && p.unfinishedLetter(record) < 0 {
				p.latest[at][key] = record.Offset
			}
		}
		return nil
	})
}
