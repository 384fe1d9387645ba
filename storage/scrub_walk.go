package storage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// scrubRank orders the logs of a job. The longer damage would stay, and the more it would stop, the earlier a log is checked.
// The values are stored.
type scrubRank int8

const (
	internalRank scrubRank = iota
	compactedRank
	longLivedRank
	ordinaryRank
)

// defaultRetention is Kafka's. A topic that keeps its records longer is long-lived.
const defaultRetention = 7 * 24 * time.Hour

func rankOf(topic string, cfg *config.Topic) scrubRank {
	retentionMS := cfg.RetentionMS
	if cfg.RemoteStorage {
		retentionMS = cfg.LocalRetentionMS
	}
	switch {
	case strings.HasPrefix(topic, "__"): // the topics of the coordinators and of tiered storage
		return internalRank
	case cfg.Compact:
		return compactedRank
	case retentionMS < 0 || retentionMS > defaultRetention.Milliseconds():
		return longLivedRank
	}
	return ordinaryRank
}

// scrubTarget names a log and its place in the order of a job. It has no pointer to the log, because a job lasts for days, and must
// not keep deleted logs in memory.
type scrubTarget struct {
	Topic     string    `json:"topic"`
	Partition int32     `json:"partition"`
	Rank      scrubRank `json:"rank"`
}

func (t scrubTarget) partition() protocol.TopicPartition {
	return protocol.TopicPartition{Topic: t.Topic, Partition: t.Partition}
}

func (t scrubTarget) compare(other scrubTarget) int {
	return cmp.Or(cmp.Compare(t.Rank, other.Rank), t.partition().Compare(other.partition()))
}

// logsToScrub returns the logs of a topic in the directory, or all its logs if topic is "".
func (d *directory) logsToScrub(topic string) (logs []*partitionLog) {
	if topic == "" {
		return d.table.logsIn(d)
	}
	for _, tp := range d.table.partitionsOf(topic) {
		if pl := d.table.getInDir(d, tp); pl != nil {
			logs = append(logs, pl)
		}
	}
	return logs
}

// newScrub describes a job that begins now.
func (d *directory) newScrub(topic string) replicastatus.Scrub {
	scrub := replicastatus.Scrub{Topic: topic, Began: time.Now().UTC()}
	for _, pl := range d.logsToScrub(topic) {
		scrub.Partitions++
		scrub.Bytes += pl.log.Size()
	}
	return scrub
}

// scrubAttempts is how often a step is tried before the rest of its log is left unchecked.
const scrubAttempts = 3

// scrubWalk carries out one job. It belongs to the scrubber's goroutine.
type scrubWalk struct {
	dir   *directory
	job   *scrubJob
	state scrubJob      // a copy of *job, which each step stores there
	queue []scrubTarget // the logs that are left, with the current one first

	// end is the current log's end offset when the walk reached it, or −1. The walk would never reach the end of a busy log.
	end      int64
	failures int // of the current step
}

// newScrubWalk begins or continues a job.
func newScrubWalk(d *directory, job *scrubJob) *scrubWalk {
	w := &scrubWalk{dir: d, job: job, state: d.scrubJobs.read(job), end: -1}
	logs := d.logsToScrub(w.state.Topic)
	w.queue = make([]scrubTarget, 0, len(logs))
	for _, pl := range logs {
		target := scrubTarget{Topic: pl.tp.Topic, Partition: pl.tp.Partition}
		if w.state.Topic == "" { // a request has only one topic, so its order does not depend on settings
			target.Rank = rankOf(pl.tp.Topic, pl.log.Config())
		}
		if target.compare(w.state.Log) >= 0 {
			w.queue = append(w.queue, target)
		}
	}
	slices.SortFunc(w.queue, scrubTarget.compare)
	if len(w.queue) > 0 && w.queue[0] != w.state.Log {
		w.state.Log = w.queue[0]
		w.state.Offset = 0
	}
	return w
}

// step checks about maxBytes of the current log, and returns how many it has read. After an error, the caller should wait a while.
func (w *scrubWalk) step(maxBytes int) (bytes int64, err error) {
	if len(w.queue) > 0 {
		bytes, err = w.stepInLog(maxBytes)
	}
	if w.dir.table.stopped.Load() || !w.dir.online() { // the logs have left the table, but are not checked
		return bytes, err
	}
	if len(w.queue) == 0 {
		w.state.Ended = time.Now().UTC()
	}
	w.dir.scrubJobs.advance(w.job, w.state)
	return bytes, err
}

func (w *scrubWalk) stepInLog(maxBytes int) (bytes int64, err error) {
	pl := w.dir.table.get(w.queue[0].partition())
	if pl == nil || pl.dir != w.dir { // it was deleted, or has moved to another directory
		if isRequest := w.state.Topic != ""; isRequest && pl != nil {
			w.state.Error = cmp.Or(w.state.Error, fmt.Sprintf("%v has moved to another log directory before it was checked", pl.tp))
		}
		w.nextLog()
		return 0, nil
	}
	if w.end < 0 {
		w.end = pl.log.EndOffset()
	}
	// Retention and truncation may have changed the log since the last step.
	from := max(min(w.state.Offset, pl.log.EndOffset()), pl.log.BaseOffset())
	step, err := pl.log.Checker().Scrub(from, maxBytes)
	if err == nil && !step.Done && step.Next <= from {
		err = fmt.Errorf("the check does not get past offset %d", from)
	}
	if err != nil {
		return 0, w.fail(pl, err)
	}
	w.failures = 0
	w.state.Offset = step.Next
	w.state.DoneBytes += step.Bytes
	if step.Done || step.Next >= w.end {
		pl.scrubbedAtMS.Store(time.Now().UnixMilli())
		w.nextLog()
	}
	return step.Bytes, nil
}

// fail handles the error of a step. It returns the error if the step is to be repeated later.
func (w *scrubWalk) fail(pl *partitionLog, err error) error {
	if !w.dir.table.isCurrent(pl) { // the next step finds out what has become of the log
		return nil
	}
	w.failures++
	if w.failures < scrubAttempts {
		return err
	}
	w.state.Error = cmp.Or(w.state.Error, fmt.Sprintf("%v was not checked: %v", pl.tp, err))
	w.nextLog()
	return nil
}

func (w *scrubWalk) nextLog() {
	w.queue = w.queue[1:]
	w.state.DonePartitions++
	w.state.Offset = 0
	w.end = -1
	w.failures = 0
	if len(w.queue) > 0 {
		w.state.Log = w.queue[0]
	}
}
