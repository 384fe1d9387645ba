package remote

import "testing"

func TestReplicasDisagreeAboutHoles(t *testing.T) {
	// Compaction has removed the offsets 10 to 34. Then the second replica was filled from the first.
	original, moved := Lineage{[]Epoch{{0, 0}, {1, 10}, {2, 30}}, 50}, Lineage{[]Epoch{{0, 0}, {2, 35}}, 50}
	for name, c := range map[string]struct {
		uploader, reader Lineage
		ends             []int64
	}{
		"one segment":                    {original, moved, []int64{49}},
		"a segment ends in the hole":     {original, moved, []int64{14, 49}},
		"segments are within the hole":   {original, moved, []int64{9, 19, 29, 32, 49}},
		"the moved replica has uploaded": {moved, original, []int64{34, 49}},
	} {
		t.Run(name, func(t *testing.T) {
			var segments []*Segment
			start := int64(0)
			for _, end := range c.ends {
				segments, start = append(segments, segmentOf(start, end, c.uploader.Between(start, end)...)), end+1
			}
			table := tableOf(segments...)
			for offset := range c.reader.End {
				if s, last := table.Find(c.reader, offset); s == nil || s.Start > offset || last < offset || last > s.End {
					t.Fatalf("Find(%d) = %v, %d", offset, s, last)
				}
			}
			for _, s := range segments {
				if start := table.RetainedStart(Log{Lineage: c.reader, Uploaded: 49}, Retention{MS: 0, Bytes: -1, NowMS: s.MaxTimestamp}); start != s.End+1 {
					t.Errorf("when %v has expired, the log starts at %d", s, start)
				}
			}
		})
	}
}

// A damaged list lets epoch 1 begin at 11 instead of 15. That can be inside a batch, where a read must not end.
func TestEpochBeginsTooEarly(t *testing.T) {
	l := Lineage{[]Epoch{{0, 0}, {1, 11}}, 30}
	first, next := segmentOf(0, 14, Epoch{0, 0}), segmentOf(15, 29, Epoch{1, 15})
	if s, last := tableOf(first, next).Find(l, 9); s == nil || last != first.End {
		t.Errorf("Find(9) = %v, %d, want %v up to its end", s, last, first)
	}
	if _, last := tableOf(first, next, segmentOf(11, 14, Epoch{1, 11})).Find(l, 9); last != 10 {
		t.Errorf("beside an upload of epoch 1, the segment belongs to the log up to %d, want 10", last)
	}
}

func TestForeignSegmentFillsNoHole(t *testing.T) {
	l := Lineage{[]Epoch{{0, 0}, {2, 10}}, 30}
	foreign, own, next := segmentOf(0, 19, Epoch{0, 0}), segmentOf(5, 19, Epoch{0, 5}, Epoch{2, 10}), segmentOf(20, 29, Epoch{2, 20})
	if s, _ := tableOf(foreign, own, next).Find(l, 10); s == nil || s.ID != own.ID {
		t.Errorf("offset 10 is in %v, want %v", s, own)
	}
	if missing := tableOf(foreign).FirstMissing(l, 0); missing != 10 {
		t.Errorf("without a later upload, offset %d is missing, want 10", missing)
	}
	next.Broker = 1
	if missing := tableOf(foreign, next).FirstMissing(l, 0); missing != 10 {
		t.Errorf("before another broker's upload, offset %d is missing, want 10", missing)
	}
}
