package blackout

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
)

// rule names a promise. A violation begins with that name.
type rule string

const (
	offsetUsedTwice     rule = "offset used twice"
	recordSkipped       rule = "record skipped"
	recordTwice         rule = "record twice"
	abortedSeen         rule = "aborted record seen"
	transactionHangs    rule = "transaction hangs"
	staysFenced         rule = "producer stays fenced"
	lossNotReported     rule = "loss not reported"
	falseReport         rule = "certain report without loss"
	partNotReported     rule = "broken transaction not reported"
	transactionNotWhole rule = "transaction not whole"
	forwardedOnce       rule = "forwarded record missing or twice"
	deadLetterMissing   rule = "dead letter missing"
	needlessGap         rule = "needless gap or loss"
	replicasDiffer      rule = "replicas differ"
	wrongBytes          rule = "client got wrong bytes"
	recordLost          rule = "record lost"
	recordResurrected   rule = "deleted record is back"
	offsetLost          rule = "group offset lost"
	wrongLookup         rule = "wrong offset for a timestamp"
	notInSync           rule = "ISR not whole"
	notHealed           rule = "damage not healed"
	falseAlarm          rule = "intact disk reported as damaged"

	// These are checked during the run.
	brokerPanics rule = "broker panics"
	noRecovery   rule = "no recovery"
	stuckClient  rule = "client stuck"
)

type violation struct {
	rule rule
	text string
}

// maxFailedTransactions is how many transactions of a producer the brokers may refuse afterwards: one with its old state, and one
// after its first start.
const maxFailedTransactions = 2

// checker compares a history with an end state.
type checker struct {
	*history
	end *endState

	stored    map[place]content
	lastOfKey map[partitionKey]int64 // the offset of the last record with each key
	deletedAt map[partitionKey]int64 // the offset of the last committed tombstone of each key in the compacted topic
	missing   []entry                // committed, but not in the logs
	found     map[rule][]string
}

type partitionKey struct {
	topic     string
	partition int32
	key       string
}

func keyOf(e entry) partitionKey { return partitionKey{e.Topic, e.Partition, e.key} }

// check returns one violation for each broken rule.
func check(h *history, end *endState) []violation {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := &checker{history: h, end: end, stored: map[place]content{}, lastOfKey: map[partitionKey]int64{}, found: map[rule][]string{}}
	c.deletedAt = map[partitionKey]int64{}
	for _, e := range end.logs {
		c.stored[e.place] = e.content
		c.lastOfKey[keyOf(e)] = e.offset
	}
	for p, contents := range h.committed {
		for _, one := range contents {
			if stored, has := c.stored[p]; !has || stored != one {
				c.missing = append(c.missing, entry{p, one})
			}
			if p.Topic == compactedTopic && one.isTombstone() {
				key := keyOf(entry{p, one})
				c.deletedAt[key] = max(c.deletedAt[key], p.offset)
			}
		}
	}
	c.checkOffsets()
	c.checkReaders()
	c.checkDuplicates()
	c.checkReports()
	c.checkNeedlessGaps()
	c.checkTransactions()
	c.checkProducers()
	c.checkForwarded()
	c.checkBatches()
	c.checkDeletedKeys()
	c.checkGroupOffsets()
	c.checkLookups()
	c.checkSeeks()
	for _, what := range end.unfinished {
		c.fail(transactionHangs, "in %s", what)
	}
	c.failEach(replicasDiffer, end.differing)
	c.failEach(notInSync, end.outOfSync)
	c.failEach(notHealed, end.unhealed)
	c.failEach(falseAlarm, end.falseAlarms)
	return c.violations()
}

func (c *checker) fail(r rule, format string, args ...any) {
	c.found[r] = append(c.found[r], fmt.Sprintf(format, args...))
}

func (c *checker) failEach(r rule, cases []string) {
	for _, text := range cases {
		c.fail(r, "%s", text)
	}
}

func (c *checker) violations() (all []violation) {
	const shown = 3
	for _, r := range slices.Sorted(maps.Keys(c.found)) {
		cases := slices.Sorted(slices.Values(c.found[r]))
		text := strings.Join(cases[:min(shown, len(cases))], "; ")
		if len(cases) > shown {
			text += fmt.Sprintf("; and %d more", len(cases)-shown)
		}
		all = append(all, violation{r, text})
	}
	return all
}

func (c *checker) checkOffsets() {
	for p, contents := range c.committed {
		if stored, has := c.stored[p]; has && stored != contents[0] {
			c.fail(offsetUsedTwice, "%v had %v, and has %v", p, contents[0], stored)
		} else if len(contents) > 1 {
			c.fail(offsetUsedTwice, "%v had %v and %v", p, contents[0], contents[1])
		}
	}
}

// wasCleaned reports whether compaction or the relay explains why the logs lack an entry.
func (c *checker) wasCleaned(e entry) bool {
	if e.Topic == relayTopic {
		return e.offset < c.end.relayStart
	}
	if !isCompacted(e.Topic) || anyHas(c.end.gaps, e.place) {
		return false
	}
	if deletedAt, isDeleted := c.deletedAt[keyOf(e)]; isDeleted && deletedAt >= e.offset {
		return true
	}
	return e.transactional || c.lastOfKey[keyOf(e)] > e.offset // a transactional record may be aborted
}

func anyHas(spans []span, p place) bool {
	return slices.ContainsFunc(spans, func(s span) bool { return s.has(p) })
}

// checkReaders checks that the logs have all that was acknowledged afterwards, and that each reader has got all that they have.
func (c *checker) checkReaders() {
	for _, e := range c.acknowledged {
		if c.stored[e.place] != e.content && !c.wasCleaned(e) {
			c.fail(recordSkipped, "%s was acknowledged afterwards, and is not in %v", e.value, e.place)
		}
	}
	isVisible := map[place]bool{}
	for _, e := range c.end.visible {
		isVisible[e.place] = true
		if isCompacted(e.Topic) && c.lastOfKey[keyOf(e)] > e.offset { // an earlier leader may have compacted it before the reader came
			continue
		}
		for _, reader := range []string{"database", "group"} {
			if !c.seen[reader][sighting{e.Topic, e.value}] {
				c.fail(recordSkipped, "%s has not got %s of %v", reader, e.value, e.place)
			}
		}
	}
	for _, e := range c.end.logs {
		isForAll := slices.Contains(readTopics, e.Topic) && !e.transactional && !isMarker(e)
		if isForAll && !isVisible[e.place] {
			c.fail(recordSkipped, "a new consumer does not get %s of %v", e.value, e.place)
		}
		if e.Topic == jobsTopic && !c.seen[queueName][sighting{e.Topic, e.value}] {
			c.fail(recordSkipped, "the queue has not run %s of %v", e.value, e.place)
		}
	}
}

// isMarker reports whether an entry is a control record. Its key begins with the version 0, and the keys of clients are text.
func isMarker(e entry) bool { return strings.HasPrefix(e.key, "\x00") }

// checkDuplicates checks that no retry has become a second record. A dead letter and a tombstone may be written twice.
func (c *checker) checkDuplicates() {
	type record struct {
		topic string
		content
	}
	first := map[record]place{}
	for _, e := range c.end.logs {
		if isInternal(e.Topic) || e.Topic == deadLetterTopic || isMarker(e) || e.isTombstone() {
			continue
		}
		r := record{e.Topic, e.content}
		r.timestamp = 0 // a duplicate may have another one
		before, isSecond := first[r]
		switch {
		case !isSecond:
			first[r] = e.place
		case e.Topic == targetTopic && c.end.ledWhileSetBack: // a limit in docs/reference/relay.md
		case e.Topic == targetTopic:
			c.fail(forwardedOnce, "%s is in %v and %v", e.value, before, e.place)
		default:
			c.fail(recordTwice, "%s is in %v and %v", e.value, before, e.place)
		}
	}
}

func (c *checker) checkReports() {
	for _, e := range c.missing {
		switch {
		case c.wasCleaned(e):
		case c.fault == damagedDisk: // no report excuses that
			if _, isReplaced := c.stored[e.place]; !isReplaced { // checkOffsets finds the others
				c.fail(recordLost, "%v", e.place)
			}
		case !anyHas(c.end.losses, e.place):
			c.fail(lossNotReported, "%v", e.place)
		}
	}
	for _, s := range c.end.certain {
		if !slices.ContainsFunc(c.missing, func(e entry) bool { return s.has(e.place) }) {
			c.fail(falseReport, "%v", s)
		}
	}
}

// cannotLose reports whether a topic provably keeps all its records in this run.
func (c *checker) cannotLose(topic string) bool {
	// After a reboot, brokers cannot prove that a damaged log is whole. So a gap is allowed, and checkReports finds each loss.
	if c.fault == uncleanElection || c.fault == damagedDisk {
		return false
	}
	return c.fault == killAll || c.isDurable || areSynced([]string{topic})
}

func (c *checker) checkNeedlessGaps() {
	for _, s := range slices.Concat(c.end.gaps, c.end.losses) {
		if c.cannotLose(s.Topic) {
			c.fail(needlessGap, "%v is a gap, or reported", s)
		}
	}
	if c.isDurable && c.cannotLose(plainTopic) && len(c.end.reportedIDs) > 0 {
		c.fail(needlessGap, "the transactions of %v are reported", slices.Sorted(maps.Keys(c.end.reportedIDs)))
	}
	for _, e := range c.missing {
		if c.cannotLose(e.Topic) && !c.wasCleaned(e) {
			c.fail(needlessGap, "%v is lost", e.place)
		}
	}
}

func (c *checker) checkTransactions() {
	visible := map[string][]string{} // the parts of each transaction
	for _, e := range c.end.visible {
		if e.transactional {
			visible[e.value] = append(visible[e.value], e.place.String())
		}
	}
	for name, t := range c.transactions {
		parts := visible[name]
		if _, has := c.end.groupOffsets[name]; has {
			parts = append(parts, "its offset")
		}
		if t.outcome == aborted {
			c.checkAborted(t, parts)
			continue
		}
		isWhole := len(parts) == len(t.topics)*recordsPerTopic+1
		// After a gap, a leader aborts the records of a version 1 transaction unless their commit is proven.
		isUnproven := !t.version2 && len(c.end.gaps) > 0 && c.end.reportedIDs[t.id]
		losesNothing := c.fault == killAll || c.fault == damagedDisk && !isUnproven
		mustBeWhole := t.era == c.era || losesNothing || (t.synced || c.isDurable) && c.hasDurableCoordinators && c.fault != uncleanElection
		switch {
		case isWhole:
		case mustBeWhole && (len(parts) > 0 || t.outcome == committed):
			c.fail(transactionNotWhole, "%s on %v has only %q", name, t.topics, parts)
		case len(parts) > 0 && !c.end.reportedIDs[t.id] && !c.mayForgetIDs():
			c.fail(partNotReported, "%s on %v has only %q", name, t.topics, parts)
		}
	}
}

// mayForgetIDs reports whether the transaction log may have lost all records of an id. Only the report of its gap is left then.
func (c *checker) mayForgetIDs() bool {
	isOfTransactionLog := func(s span) bool { return s.Topic == protocol.TransactionStateTopic }
	return !c.hasDurableCoordinators && slices.ContainsFunc(c.end.losses, isOfTransactionLog)
}

func (c *checker) checkAborted(t transaction, visibleParts []string) {
	if len(visibleParts) > 0 {
		c.fail(abortedSeen, "%s shows %q", t.name, visibleParts)
	}
	for reader, seen := range c.seen {
		if slices.ContainsFunc(t.topics, func(topic string) bool { return seen[sighting{topic, t.name}] }) {
			c.fail(abortedSeen, "%s has got %s", reader, t.name)
		}
	}
}

func (c *checker) checkProducers() {
	failures := map[string][]error{}
	for _, t := range c.transactions {
		if t.era == c.era && t.failure != nil {
			failures[t.id] = append(failures[t.id], t.failure)
		}
	}
	for id, errs := range failures {
		if len(errs) > maxFailedTransactions {
			c.fail(staysFenced, "%d transactions of %s were refused, one with: %v", len(errs), id, errs[0])
		}
	}
}

// checkForwarded checks what the broker writes for the originals that have survived.
func (c *checker) checkForwarded() {
	has := map[sighting]bool{}
	for _, e := range c.end.logs {
		has[sighting{e.Topic, e.value}] = true
	}
	for _, e := range c.end.logs {
		if e.Topic == relayTopic && !isMarker(e) && !has[sighting{targetTopic, e.value}] {
			c.fail(forwardedOnce, "%s of %v was not forwarded", e.value, e.place)
		}
		if e.Topic == idleTopic && !strings.HasPrefix(e.value, idleProducer) {
			c.fail(forwardedOnce, "%v is a failed record", e.place)
		}
		if e.Topic == jobsTopic && e.key == poisonKey && !has[sighting{deadLetterTopic, e.value}] {
			c.fail(deadLetterMissing, "%s of %v", e.value, e.place)
		}
	}
}

// checkBatches checks the batches that clients have got. Their checksums do not cover the leader epoch.
func (c *checker) checkBatches() {
	c.failEach(wrongBytes, slices.Collect(maps.Keys(c.malformed)))
	for p, epochs := range c.epochs {
		stored, has := c.end.batchEpochs[p]
		differs := len(epochs) > 1 || has && stored != epochs[0]
		if differs && !slices.Contains(c.end.raised, p) {
			c.fail(wrongBytes, "the batch of %v has gone out with the epochs %v, and the log has %d", p, epochs, stored)
		}
	}
}

func (c *checker) checkDeletedKeys() {
	for key, deletedAt := range c.deletedAt {
		last, has := c.lastOfKey[key]
		if has && last < deletedAt && !c.stored[at(key.topic, last)].isTombstone() {
			c.fail(recordResurrected, "%s was deleted at %d, and its last record is %v", key.key, deletedAt, at(key.topic, last))
		}
	}
}

func (c *checker) checkGroupOffsets() {
	for group, want := range c.offsets {
		if got, has := c.end.groupOffsets[group]; !has {
			c.fail(offsetLost, "%s has committed %d, and has none", group, want)
		} else if got != want {
			c.fail(offsetLost, "%s has committed %d, and has %d", group, want, got)
		}
	}
}

// checkLookups checks that each search has found the first record with its timestamp or a later one.
func (c *checker) checkLookups() {
	for _, l := range c.end.lookups {
		i := slices.IndexFunc(c.end.logs, func(e entry) bool { return e.TopicPartition == l.found.TopicPartition && e.timestamp >= l.timestamp })
		if i >= 0 && c.end.logs[i].place != l.found {
			c.fail(wrongLookup, "%d leads to %v, and not to %d", l.timestamp, l.found, c.end.logs[i].offset)
		}
	}
}

func (c *checker) checkSeeks() {
	for _, s := range c.end.seeks {
		if s.first != s.from.offset {
			c.fail(recordSkipped, "a consumer that starts in %v gets %d first", s.from, s.first)
		}
	}
}

// checkHistory returns the violations that need no end state.
func checkHistory(h *history) []violation {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := &checker{history: h, end: newEndState(), found: map[rule][]string{}}
	c.checkOffsets()
	c.checkBatches()
	return c.violations()
}
