package remote

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

// history is the log of one leader: the epoch of the record at each offset.
type history []int32

func (h history) end() int64 { return int64(len(h)) }

func (h history) epochs(first, last int64) (epochs []Epoch) {
	for offset := first; offset <= last; offset++ {
		if offset == first || h[offset] != h[offset-1] {
			epochs = append(epochs, Epoch{h[offset], offset})
		}
	}
	return epochs
}

// modelUpload is a segment, and the log that it came from.
type modelUpload struct {
	Segment
	source history
}

func (c *modelUpload) has(h history, offset int64) bool {
	return c.Start <= offset && offset <= c.End && offset < h.end() && c.source[offset] == h[offset]
}

// model gets the same records as its table, and answers by looking at each offset of each segment.
type model struct {
	*testing.T
	rng     *rand.Rand
	table   *Table
	leaders []history      // in the order of their elections. Nothing fences the old ones.
	uploads []*modelUpload // those that the table must not know have the state DeleteFinished
	deleted []*modelUpload // those that were finished before their deletion
	highest int64
}

// eachModel calls check with many random tables.
func eachModel(t *testing.T, check func(*model)) {
	for seed := range uint64(200 / race.Every(t)) {
		m := &model{T: t, rng: rand.New(rand.NewPCG(seed, 1)), table: tableOf(), highest: -1}
		for round := range 30 {
			if round%6 == 0 {
				m.elect()
			}
			m.uploadSegment()
			for range 2 {
				m.apply(m.uploads[m.rng.IntN(len(m.uploads))], State(m.rng.IntN(4)))
			}
			if check(m); t.Failed() {
				t.Fatalf("seed %d, round %d, logs %v", seed, round, m.leaders)
			}
		}
	}
}

func (m *model) anyLeader() history { return m.leaders[m.rng.IntN(len(m.leaders))] }

// elect adds a leader. After an unclean election, it has only the beginning of some earlier log.
// Only odd epochs get records.
func (m *model) elect() {
	var h history
	if n := len(m.leaders); n > 0 {
		if h = m.leaders[n-1]; m.rng.IntN(2) == 0 {
			h = m.anyLeader()
			h = h[:m.rng.IntN(len(h))]
		}
	}
	m.leaders = append(m.leaders, slices.Concat(h, slices.Repeat(history{int32(2*len(m.leaders) + 1)}, 1+m.rng.IntN(15))))
}

// lineage returns the lineage of a log from an offset on, with some epochs that have no records.
func (m *model) lineage(h history, start int64) Lineage {
	l := Lineage{End: h.end()}
	for i, e := range h.epochs(start, h.end()-1) {
		if i > 0 && m.rng.IntN(3) == 0 {
			l.Epochs = append(l.Epochs, Epoch{e.Epoch - 1, e.Start})
		}
		l.Epochs = append(l.Epochs, e)
	}
	return l
}

func (m *model) uploadSegment() {
	h := m.anyLeader()
	start := m.rng.Int64N(h.end())
	end := min(start+m.rng.Int64N(12), h.end()-1)
	if got, want := m.lineage(h, 0).Between(start, end), h.epochs(start, end); !slices.Equal(got, want) {
		m.Errorf("Between(%d, %d) = %v, want %v", start, end, got, want)
	}
	c := &modelUpload{*segmentOf(start, end, m.lineage(h[:end+1], start).Epochs...), h}
	c.ID, c.State = SegmentID{byte(m.rng.Int()), byte(len(m.uploads))}, DeleteFinished
	c.Broker = h[len(h)-1] // the model uploads in any order, and leadsInto relies on the order of one broker
	m.uploads = append(m.uploads, c)
	m.apply(c, CopyStarted)
	if m.rng.IntN(4) > 0 {
		m.apply(c, CopyFinished)
	}
}

var legalSteps = [][2]State{
	{DeleteFinished, CopyStarted}, {CopyStarted, CopyFinished}, {CopyStarted, DeleteStarted}, {CopyFinished, DeleteStarted}, {DeleteStarted, DeleteFinished},
}

func (m *model) apply(c *modelUpload, state State) {
	r := Added(&c.Segment)
	if state != CopyStarted {
		r = Updated(&c.Segment, state, 1, 0)
		r.Custom = [][]byte{nil, {1}, {2}}[m.rng.IntN(3)]
	}
	m.table.Apply(must(Decode(r.Encode())))
	if !slices.Contains(legalSteps, [2]State{c.State, state}) {
		return
	}
	if c.State == CopyFinished {
		m.deleted = append(m.deleted, c)
	}
	if c.State = state; state == CopyFinished {
		m.highest = max(m.highest, c.End)
	}
	if r.Custom != nil {
		c.Custom = r.Custom
	}
}

func (m *model) uploadOf(s *Segment) *modelUpload { return m.uploads[s.ID[1]] }

func (m *model) isUploaded(h history, offset int64) bool {
	return slices.ContainsFunc(m.uploads, func(c *modelUpload) bool { return c.State == CopyFinished && c.has(h, offset) })
}

func (m *model) wasDeleted(h history, offset int64) bool {
	return offset < h.end() && slices.ContainsFunc(m.deleted, func(c *modelUpload) bool {
		return offset <= c.End && slices.Contains(c.source[max(c.Start, offset):c.End+1], h[offset])
	})
}

func TestModelSteps(t *testing.T) {
	eachModel(t, func(m *model) {
		var totals Totals
		listed, known := m.table.Segments(), 0
		for _, c := range m.uploads {
			s := m.table.Segment(c.ID)
			if s == nil && c.State == DeleteFinished {
				continue
			}
			if known++; s == nil || s.State != c.State || !bytes.Equal(s.Custom, c.Custom) || !slices.Contains(listed, s) {
				m.Errorf("got %#v, want %#v in the list", s, c.Segment)
			}
			if c.State == CopyFinished {
				totals = Totals{totals.Segments + 1, totals.Bytes + int64(c.Size)}
			}
		}
		if len(listed) != known || !slices.IsSortedFunc(listed, func(a, b *Segment) int { return cmp.Compare(a.Start, b.Start) }) {
			m.Errorf("got %v, want %d segments in order", listed, known)
		}
		if got := m.table.Totals(); got != totals {
			m.Errorf("got %v, want %v", got, totals)
		}
	})
}

func TestModelCoverage(t *testing.T) {
	eachModel(t, func(m *model) {
		h := m.anyLeader()
		start := m.rng.Int64N(h.end()) / 2
		l, missing, present := m.lineage(h, start), h.end(), h.end()
		for offset := h.end(); offset >= start; offset-- {
			if m.isUploaded(h, offset) {
				present = offset
			} else {
				missing = offset
			}
			got := [...]int64{m.table.FirstMissing(l, offset), m.table.FirstPresent(l, offset), m.table.Uploaded(l, offset)}
			if want := [...]int64{missing, present, min(missing-1, m.highest)}; got != want {
				m.Errorf("%v from %d: missing, present and uploaded are %v, want %v", l, offset, got, want)
			}
			if got := m.table.WasDeleted(l, offset); got != m.wasDeleted(h, offset) {
				m.Errorf("WasDeleted(%v, %d) = %v", l, offset, got)
			}
			if s, last := m.table.Find(l, offset); s != nil {
				c := m.uploadOf(s)
				if c.State != CopyFinished || !c.has(h, offset) || !c.has(h, last) || c.has(h, last+1) || s != m.table.Lookup(h[offset], offset) {
					m.Errorf("Find(%v, %d) = %v, %d", l, offset, s, last)
				}
			} else if missing != offset {
				m.Errorf("Find(%v, %d) finds nothing", l, offset)
			}
		}
	})
}
