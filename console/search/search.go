package search

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/records"
)

// Query says which messages to find.
type Query struct {
	Partitions []int32 // the partitions to search; all if it is empty
	// Back searches from newer to older messages.
	Back bool
	// Start says where to begin. Without it, a search begins at the oldest message or, with Back, at the
	// newest one.
	Start Start
	// Key selects the messages with exactly this key. Text selects those whose value contains it, as bytes or as JSON.
	// Header selects those with a header that contains it, or that matches it in the form name=text. Nil selects all.
	Key, Text, Header []byte
	Limit             int // the most messages to find
	// Time limits how long the search takes. A search without Key, Text and Header ignores the limit until it has found a message.
	Time time.Duration
}

// Start is where a search begins. Only one of its fields is set.
type Start struct {
	// Positions has a position for each partition of the query, as [Page] returned them. A position lies between two offsets: from
	// position n, a search goes on with offset n or, with Back, with offset n-1.
	Positions []int64
	Offset    *int64 // the offset of the first message
	Time      *int64 // ms since 1970: messages from then on or, with Back, from before
}

// Page is what a search found.
type Page struct {
	Messages []Message
	// Start has the positions where the search began. A search in the other direction from there finds the messages
	// that this one leaves out.
	Start []int64
	// Next has the positions from where the search can go on. Left is the number of offsets that it has
	// not seen yet.
	Next []int64
	Left int64
	// Partition and Offset are the last place that the search has seen. Partition is negative if it has
	// seen nothing.
	Partition int32
	Offset    int64
	// Undecoded is an error of a key or a value that the search could only compare as bytes, or nil.
	Undecoded error
}

// Search finds messages. Without Key, Text and Header it merges the partitions by the time of their messages; within a partition,
// the order of offsets stays. Otherwise it searches one partition after the other.
func (t *Topic) Search(ctx context.Context, q Query) (*Page, error) {
	f := q.filter()
	readers, err := t.readers(ctx, &q, f)
	if err != nil {
		return nil, err
	}
	page := &Page{Partition: -1}
	for _, r := range readers {
		page.Start = append(page.Start, r.readPosition)
	}
	until := time.Now().Add(q.Time)
	if f.none() {
		t.prefetch(ctx, readers)
		err = page.merge(ctx, readers, q.Limit, until)
	} else {
		err = page.searchEach(ctx, readers, q.Limit, until)
	}
	if err != nil {
		return nil, err
	}
	page.Undecoded = f.undecoded
	for _, r := range readers {
		page.Next = append(page.Next, r.position())
		page.Left += r.offsetsLeft()
	}
	return page, nil
}

// readers returns a reader for each partition, at the start of the query.
func (t *Topic) readers(ctx context.Context, q *Query, f *filter) ([]*reader, error) {
	if len(q.Partitions) == 0 {
		for i := range t.Partitions() {
			q.Partitions = append(q.Partitions, int32(i))
		}
	}
	for _, p := range q.Partitions {
		if err := t.checkPartition(p); err != nil {
			return nil, err
		}
	}
	low, err := t.Offsets(ctx, q.Partitions, admin.Earliest)
	if err != nil {
		return nil, err
	}
	high, err := t.Offsets(ctx, q.Partitions, admin.Latest)
	if err != nil {
		return nil, err
	}
	positions := q.Start.Positions
	if q.Start.Time != nil {
		if positions, err = t.Offsets(ctx, q.Partitions, max(*q.Start.Time, 0)); err != nil { // negative times have special meanings
			return nil, err
		}
	}
	var readers []*reader
	for i, p := range q.Partitions {
		r := &reader{partition: p, back: q.Back, filter: f, decoder: t.Decoder, maxReady: q.Limit, low: low[i], high: max(high[i], low[i])}
		r.read = func(ctx context.Context, from int64, maxBytes int32) (records.Chunk, error) {
			return t.Fetch(ctx, p, from, maxBytes)
		}
		r.fetchLogStart = func(ctx context.Context) (int64, error) { return t.Start(ctx, p) }
		position := int64(-1)
		if i < len(positions) {
			position = positions[i]
		}
		r.seek(q.startPosition(position, r.low, r.high))
		readers = append(readers, r)
	}
	return readers, nil
}

// startPosition returns where the search begins in a log that reaches from low to high. given is the partition's position from
// Start.Positions or for Start.Time, and is negative if there is none.
func (q *Query) startPosition(given, low, high int64) int64 {
	switch {
	case q.Start.Offset != nil && q.Back:
		return *q.Start.Offset + 1 // the position after the message, so that it is included
	case q.Start.Offset != nil:
		return *q.Start.Offset
	case given >= 0:
		return given
	case q.Start.Time != nil: // all messages are older than that time
		return high
	case q.Back:
		return high
	}
	return low
}

// prefetch makes the brokers download the first records of all readers from tiered storage at once. merge needs a message from
// each reader, and would otherwise wait for one download after the other.
func (t *Topic) prefetch(ctx context.Context, readers []*reader) {
	offsets := map[int32]int64{}
	for _, r := range readers {
		switch {
		case r.ended():
		case r.back:
			offsets[r.partition] = r.readPosition - 1
		default:
			offsets[r.partition] = r.readPosition
		}
	}
	if len(offsets) > 1 { // a single download gains nothing from it
		t.Prefetch(ctx, offsets)
	}
}
