package cluster

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// viewOf makes a log with a batch for each word. A word has a key, a value and a leader epoch, of one character each.
// "-" is a gap. A record with "!" is aborted. The leader's epoch is 5.
func viewOf(t *testing.T, words string, changes ...func(*logView)) logView {
	v := logView{epoch: 5}
	for word := range strings.FieldsSeq(words) {
		offset := v.end
		v.end, v.stable = offset+1, offset+1
		if word == "-" {
			continue
		}
		r := &kgo.Record{Offset: offset, Key: []byte(word[:1]), Value: []byte(word[1:2])}
		builder := record.NewBuilder().SetBaseOffset(offset).SetLeaderEpoch(int32(word[2] - '0'))
		builder.Append(0, r.Key, r.Value)
		batch, err := builder.Build()
		require(t, word, err)
		v.batches = append(v.batches, batch)
		if !strings.HasSuffix(word, "!") {
			v.committed = append(v.committed, r)
		}
	}
	for _, change := range changes {
		change(&v)
	}
	return v
}

// TestMirrorChecksFind checks that each invariant accepts a right log, and finds each kind of fault.
func TestMirrorChecksFind(t *testing.T) {
	log := func(words string, changes ...func(*logView)) logView { return viewOf(t, words, changes...) }
	compacted, trimmed, open := func(v *logView) { v.compacted = true }, func(v *logView) { v.start = 1 }, func(v *logView) { v.stable = 1 }
	expect := func(err error, want string) {
		t.Helper()
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("found %v, want %q", err, want)
		}
	}
	const all = "ax0 bx0 ay1"
	source, table, first := log(all), log(all, compacted), log("ax0")

	expect(checkBytes(source, first), "")
	expect(checkBytes(source, log("ax0 bz0")), "offset 1 differs")
	expect(checkBytes(source, log("ax0 bx1")), "offset 1 differs")
	expect(checkBytes(source, log("ax0 - ay1")), "offset 1 differs")
	expect(checkBytes(source, log("ax0 bx0 -")), "has 2 batches")
	expect(checkBytes(first, source), "ends at 3")
	expect(checkBytes(table, log("- bx0 ay1")), "")
	expect(checkBytes(table, log("ax0 - ay1")), "last record of b")

	expect(checkCaughtUp(source, source), "")
	expect(checkCaughtUp(source, first), "[0 1 1]")
	expect(checkCaughtUp(source, log(all, trimmed)), "[1 3 3]")
	expect(checkCaughtUp(source, log(all, open)), "[0 1 3]")
	expect(checkCaughtUp(source, log("ax0 bx0! ay1")), "committed records differ")
	expect(checkCaughtUp(table, log("- bx0 ay1")), "")
	expect(checkCaughtUp(log("- - ay1", compacted), table), "committed records differ")

	expect(checkEpoch(source), "")
	expect(checkEpoch(log("ax5")), "has the epoch 5")

	expect(checkGroupOffset(source, 3, 3), "")
	expect(checkGroupOffset(source, 4, 9), "offset 4")
	expect(checkGroupOffset(source, 2, 1), "offset 2")

	expect(checkKept(first, log(all, trimmed), 1), "")
	expect(checkKept(first, log(all, trimmed), 0), "starts at 1")
	expect(checkKept(source, first, 0), "fell from 3 to 1")

	expect(checkStopped(source, source, "diverged", "diverged"), "")
	expect(checkStopped(source, source, "following", "diverged"), "the state is")
	expect(checkStopped(first, source, "diverged", "diverged"), "[0 3 3]")
	expect(checkStopped(source, first, "diverged", "diverged"), "[0 1 1]")

	expect(checkPromoted(source, log(all+" cx9")), "")
	expect(checkPromoted(source, log("ax0 bx0 cx9")), "[0 2 2]")
	expect(checkPromoted(source, log(all+" - cx9")), "[0 4 4]")
	expect(checkPromoted(source, log("ax0 cx9 ay1")), "follows the own one")
	expect(checkPromoted(log(all, open), log(all, open)), "is open")

	expect(checkFailedOver(source, first, log("ax0 bx0! cx9")), "")
	expect(checkFailedOver(source, first, log("cx9 dx9")), "fell from 1 to 0")
	expect(checkFailedOver(source, first, log("ax0 bz0 cx9")), "offset 1 differs")
	expect(checkFailedOver(source, first, log("ax0 cx9 ay1")), "follows the own one")
	expect(checkFailedOver(source, first, log(all, open)), "is open")
	expect(checkFailedOver(log("ax0 bx0!"), first, log("ax0 bx0 cx9")), "only in the copy")

	own, line := []logView{source}, source.String()+": "+onlyHere+" 1 to 2"
	expect(checkNamed(own, forks{source.String(): 1}, line), "")
	expect(checkNamed(own, forks{source.String(): 1}, ""), "names []")
	expect(checkNamed(own, forks{source.String(): 2}, line), "2 to 2")
	expect(checkNamed(own, nil, line), "want []")

	expect(checkDiscarded(source, log("ax0 cx9"), 1), "")
	expect(checkDiscarded(source, log("ax0 bx0", func(v *logView) { v.end = 1 }), 1), "offset 1 is still there")

	expect(checkAcknowledged(log("- bx0 ay1", compacted), source.committed), "")
	expect(checkAcknowledged(log("- bx0 ay1"), source.committed), "offset 0 is missing")
	expect(checkAcknowledged(log("ax0 bx0 -", compacted), source.committed), "offset 2 is missing")
	expect(checkAcknowledged(source, log("az9").committed), "offset 0 is missing")
}
