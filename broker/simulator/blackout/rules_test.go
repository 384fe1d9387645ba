package blackout

import (
	"fmt"
	"maps"
	"slices"
	"strings"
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
	relayCopies         rule = "relay copy missing or twice"
	deadLetterMissing   rule = "dead letter missing"
	needlessGap         rule = "needless gap or loss"
	replicasDiffer      rule = "replicas differ"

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
	for _, e := range end.logs {
		c.stored[e.place] = e.content
		c.lastOfKey[keyOf(e)] = e.offset
	}
	for p, contents := range h.committed {
		for _, one := range contents {
			if stored, has := c.stored[p]; !has || stored != one {
				c.missing = append(c.missing, entry{p, one})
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
	c.checkCopies()
	for _, what := range end.unfinished {
		c.fail(transactionHangs, "in %s", what)
	}
	for _, what := range end.differing {
		c.fail(replicasDiffer, "%s", what)
	}
	return c.violations()
}

func (c *checker) fail(r rule, format string, args ...any) {
	c.found[r] = append(c.found[r], fmt.Sprintf(format, args...))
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
			c.fail(offsetUsedTwice, "%v had %q, and has %q", p, contents[0].value, stored.value)
		} else if len(contents) > 1 {
			c.fail(offsetUsedTwice, "%v had %q and %q", p, contents[0].value, contents[1].value)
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

// checkDuplicates checks that no retry has become a second record. A dead letter may be written twice.
func (c *checker) checkDuplicates() {
	type record struct {
		topic string
		content
	}
	first := map[record]place{}
	for _, e := range c.end.logs {
		if isInternal(e.Topic) || e.Topic == deadLetterTopic || isMarker(e) {
			continue
		}
		r := record{e.Topic, e.content}
		before, isSecond := first[r]
		switch {
		case !isSecond:
			first[r] = e.place
		case e.Topic == targetTopic:
			c.fail(relayCopies, "%s is in %v and %v", e.value, before, e.place)
		default:
			c.fail(recordTwice, "%s is in %v and %v", e.value, before, e.place)
		}
	}
}

func (c *checker) checkReports() {
	for _, e := range c.missing {
		if !c.wasCleaned(e) && !anyHas(c.end.losses, e.place) {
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
	if c.fault == uncleanElection {
		return false
	}
	return c.fault == killAll || topic == idleTopic || areSynced([]string{topic})
}

func (c *checker) checkNeedlessGaps() {
	for _, s := range slices.Concat(c.end.gaps, c.end.losses) {
		if c.cannotLose(s.Topic) {
			c.fail(needlessGap, "%v is a gap, or reported", s)
		}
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
		if c.end.hasOffset[name] {
			parts = append(parts, "its offset")
		}
		if t.outcome == aborted {
			c.checkAborted(t, parts)
			continue
		}
		isWhole := len(parts) == len(t.topics)*recordsPerTopic+1
		mustBeWhole := t.era == c.era || c.fault == killAll || t.synced && c.fault != uncleanElection
		switch {
		case isWhole:
		case mustBeWhole && (len(parts) > 0 || t.outcome == committed):
			c.fail(transactionNotWhole, "%s on %v has only %q", name, t.topics, parts)
		case len(parts) > 0 && !c.end.reportedIDs[t.id]:
			c.fail(partNotReported, "%s on %v has only %q", name, t.topics, parts)
		}
	}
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

// checkCopies checks what the broker writes for the originals that have survived.
func (c *checker) checkCopies() {
	has := map[sighting]bool{}
	for _, e := range c.end.logs {
		has[sighting{e.Topic, e.value}] = true
	}
	for _, e := range c.end.logs {
		if e.Topic == relayTopic && !isMarker(e) && !has[sighting{targetTopic, e.value}] {
			c.fail(relayCopies, "%s of %v has no copy", e.value, e.place)
		}
		if e.Topic == idleTopic && !strings.HasPrefix(e.value, idleProducer) {
			c.fail(relayCopies, "%v is a failed copy", e.place)
		}
		if e.Topic == jobsTopic && e.key == poisonKey && !has[sighting{deadLetterTopic, e.value}] {
			c.fail(deadLetterMissing, "%s of %v", e.value, e.place)
		}
	}
}
