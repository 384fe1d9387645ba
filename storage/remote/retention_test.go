package remote

import (
	"math"
	"slices"
	"testing"
)

var unlimited = Retention{MS: -1, Bytes: -1, NowMS: 1000}

func TestRetainedStart(t *testing.T) {
	// The log has 3000 uploaded bytes and 500 others. The last segment is foreign.
	table := tableOf(segmentOf(0, 99, Epoch{1, 0}), segmentOf(50, 99, Epoch{1, 50}), segmentOf(50, 199, Epoch{1, 50}),
		segmentOf(200, 299, Epoch{3, 200}), segmentOf(200, 340, Epoch{2, 200}))
	for name, c := range map[string]struct{ ms, bytes, start, uploaded, want int64 }{
		"no limits":                    {-1, -1, 0, 299, 0},
		"largest limits":               {math.MaxInt64, math.MaxInt64, 0, 299, 0},
		"overlaps count once":          {-1, 2501, 0, 299, 0},
		"the excess is a segment":      {-1, 2500, 0, 299, 100},
		"the excess is two segments":   {-1, 1500, 0, 299, 200},
		"start inside a segment":       {-1, 2501, 90, 299, 90},
		"almost too old":               {902, -1, 0, 299, 0},
		"too old":                      {901, -1, 0, 299, 100},
		"old bytes lower the excess":   {901, 2500, 0, 299, 100},
		"local records by size":        {-1, 0, 0, 299, 300},
		"local records by time":        {0, -1, 0, 149, 150},
		"uploaded offset is not known": {0, 0, 0, -1, 0},
		"start is above all segments":  {0, 0, 320, 299, 320},
	} {
		log := Log{Lineage{[]Epoch{{1, 0}, {3, 200}}, 350}, c.start, c.uploaded, (349 - c.uploaded) * recordBytes}
		if got := table.RetainedStart(log, Retention{c.ms, c.bytes, 1000}); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestSegmentWithoutTimestampsAgesFromItsUpload(t *testing.T) {
	s := segmentOf(0, 9, Epoch{0, 0})
	s.MaxTimestamp, s.EventTimestamp = -1, 500
	table := tableOf(s, segmentOf(10, 19, Epoch{0, 10})) // the second one is older, but must wait
	for now, want := range map[int64]int64{599: 0, 600: 20} {
		if got := table.RetainedStart(Log{Lineage: Lineage{s.Epochs, 20}, Uploaded: 19}, Retention{100, -1, now}); got != want {
			t.Errorf("at %d: got %d, want %d", now, got, want)
		}
	}
}

func TestObsolete(t *testing.T) {
	log := Log{Lineage: Lineage{[]Epoch{{5, 100}}, 300}, Start: 100}
	for name, c := range map[string]struct {
		start, end int64
		epoch      int32
		state      State
		ms         int64
		want       bool
	}{
		"below the start":                    {50, 99, 5, CopyFinished, -1, true},
		"has the start":                      {50, 100, 5, CopyFinished, 0, false},
		"of a successor":                     {50, 99, 6, CopyFinished, 0, false},
		"foreign":                            {100, 150, 4, CopyFinished, -1, false},
		"foreign and too old":                {100, 150, 4, CopyFinished, 0, true},
		"half deleted":                       {200, 250, 5, DeleteStarted, -1, true},
		"unfinished and uploaded again":      {50, 199, 5, CopyStarted, -1, true},
		"unfinished with one more record":    {100, 200, 5, CopyStarted, -1, false},
		"successor's, uploaded again":        {100, 150, 6, CopyStarted, -1, true},
		"successor's, partly uploaded again": {50, 150, 6, CopyStarted, -1, false},
	} {
		table, s := tableOf(segmentOf(100, 199, Epoch{5, 100}), segmentOf(100, 180, Epoch{6, 100})), segmentOf(c.start, c.end, Epoch{c.epoch, c.start})
		table.Apply(Added(s))
		advance(table, s, c.state)
		var want []*Segment
		if c.want {
			want = append(want, table.Segment(s.ID))
		}
		if got := table.Obsolete(log, Retention{c.ms, -1, 1000}); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
	if got := tableOf(segmentOf(0, 9, Epoch{0, 0})).Obsolete(Log{Start: 100}, Retention{NowMS: 1000}); got != nil {
		t.Errorf("a log without epochs deletes %v", got)
	}
}

func TestModelRetainedStart(t *testing.T) {
	eachModel(t, func(m *model) {
		h := m.anyLeader()
		localStart := m.rng.Int64N(h.end())
		log := Log{Start: m.rng.Int64N(localStart + 1)}
		log.Lineage = m.lineage(h, log.Start)
		log.Uploaded = m.table.Uploaded(log.Lineage, localStart)
		log.LocalOnlyBytes = (h.end() - max(localStart, log.Uploaded+1)) * recordBytes
		limit := m.rng.Int64N(h.end())
		bySize := m.table.RetainedStart(log, Retention{MS: -1, Bytes: limit * recordBytes})
		byTime := m.table.RetainedStart(log, Retention{Bytes: -1, NowMS: limit})
		var kept int64
		for offset := log.Start; offset < h.end(); offset++ {
			local, uploaded := offset >= localStart, m.isUploaded(h, offset)
			if offset >= bySize && (local || uploaded) {
				kept++
			}
			if offset < max(bySize, byTime) && local && !uploaded || offset < byTime && offset > limit {
				m.Errorf("%+v with limit %d loses offset %d", log, limit, offset)
			}
		}
		if min(bySize, byTime) < log.Start || bySize > log.Start && kept < limit {
			m.Errorf("%+v with limit %d starts at %d or %d, and keeps %d records", log, limit, bySize, byTime, kept)
		}
	})
}

// Any leader may delete, also an old one. Its start offset does not apply to the records of its successors.
func TestModelObsolete(t *testing.T) {
	eachModel(t, func(m *model) {
		h := m.anyLeader()
		start := m.rng.Int64N(h.end())
		obsolete := m.table.Obsolete(Log{Lineage: m.lineage(h, start), Start: start}, unlimited)
		for _, c := range m.uploads {
			chosen := slices.Contains(obsolete, m.table.Segment(c.ID))
			if !chosen && (c.State == DeleteStarted || c.State < DeleteStarted && c.End < start && c.has(h, c.End)) {
				m.Errorf("%v stays at start offset %d of %v", c, start, h)
			}
			for offset := c.Start; chosen && c.State != DeleteStarted && offset <= c.End; offset++ {
				live := offset >= start || c.source[offset] > h[len(h)-1]
				if live && !slices.ContainsFunc(m.uploads, func(other *modelUpload) bool {
					return other.State == CopyFinished && other.has(c.source, offset) && !slices.Contains(obsolete, m.table.Segment(other.ID))
				}) {
					m.Errorf("%v is the only upload of offset %d, but goes at start offset %d of %v", c, offset, start, h)
				}
			}
		}
	})
}
