package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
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

// transactionsOf makes a replica with a batch for each word. A word has a producer id, and d for data, c for a commit or a for an abort.
func transactionsOf(t *testing.T, words string, index ...abortedTxn) logView {
	v := logView{aborted: index}
	for offset, word := range strings.Fields(words) {
		producer := int64(word[0] - '0')
		batch := record.EndTxnMarker(producer, 0, 0, word[1] == 'c', 0)
		if word[1] == 'd' {
			builder := record.NewBuilder().SetProducer(producer, 0, 0).SetTransactional(true)
			builder.Append(0, nil, nil)
			var err error
			batch, err = builder.Build()
			require(t, word, err)
		}
		batch.SetBaseOffset(int64(offset))
		v.batches = append(v.batches, batch)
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

	expect(checkRestored(source, source), "")
	expect(checkRestored(source, first), "ends at 1")
	expect(checkRestored(first, source), "ends at 3")
	expect(checkRestored(table, log("ax0 - ay1")), "last record of b")

	atSource, ends := []kadm.Offset{{At: 1}, {At: 9}}, endsOf([]logView{source})
	expect(checkGroupRestored([]kadm.Offset{{At: 1}}, atSource, ends), "")
	expect(checkGroupRestored([]kadm.Offset{{At: 3}}, atSource, ends), "")
	expect(checkGroupRestored([]kadm.Offset{{At: 2}}, atSource, ends), "one of [1 3]")
	expect(checkGroupRestored([]kadm.Offset{{At: 1}, {Partition: 1}}, atSource, ends), "one of []")
	expect(checkGroupRestored(nil, atSource, ends), "has 0 offsets")

	aborted := abortedTxn{producer: 1, first: 0, last: 2}
	expect(checkTxnIndex(transactionsOf(t, "1d 2d 1a 2c", aborted)), "")
	expect(checkTxnIndex(transactionsOf(t, "2d 2c 1a", aborted)), "") // the records were in an earlier segment
	expect(checkTxnIndex(transactionsOf(t, "2d 2c 1a")), "")          // or the cleaner has removed them
	expect(checkTxnIndex(transactionsOf(t, "1d 2d", aborted)), "no such marker")
	expect(checkTxnIndex(transactionsOf(t, "1d 2d 1c", aborted)), "no such marker")
	expect(checkTxnIndex(transactionsOf(t, "1d 1c 2a", aborted)), "no such marker")
	expect(checkTxnIndex(transactionsOf(t, "1d 2d 1a", aborted, aborted)), "no such marker")
	expect(checkTxnIndex(transactionsOf(t, "1d 2d 1c 2a", aborted, abortedTxn{2, 1, 3})), "no such marker")
	expect(checkTxnIndex(transactionsOf(t, "1d 2d 1a 2a", aborted)), "from offset 1 to 3")
	expect(checkTxnIndex(transactionsOf(t, "1d 1d 1a", abortedTxn{1, 1, 2})), "from offset 0 to 2")

	// looks checks a row in each second until the limit is over. The source ends at offset 100.
	looks := func(row func(second int64) mirrorRow) (err error) {
		still := standstills{}
		for second := range int64(standstillLimit/time.Second) + 2 {
			err = still.check(time.Unix(second, 0), row(second), 100)
		}
		return err
	}
	expect(looks(func(int64) mirrorRow { return mirrorRow{State: "following", EndOffset: 99} }), "without a reason")
	expect(looks(func(int64) mirrorRow { return mirrorRow{State: "starting"} }), "without a reason")
	expect(looks(func(int64) mirrorRow { return mirrorRow{State: "following", EndOffset: 100} }), "")
	expect(looks(func(int64) mirrorRow { return mirrorRow{State: "following", Reason: "a quota"} }), "")
	expect(looks(func(int64) mirrorRow { return mirrorRow{State: "diverged"} }), "")
	expect(looks(func(second int64) mirrorRow { return mirrorRow{State: "following", EndOffset: second / 10} }), "")

	expect(checkAcknowledged(log("- bx0 ay1", compacted), source.committed), "")
	expect(checkAcknowledged(log("- bx0 ay1"), source.committed), "offset 0 is missing")
	expect(checkAcknowledged(log("ax0 bx0 -", compacted), source.committed), "offset 2 is missing")
	expect(checkAcknowledged(source, log("az9").committed), "offset 0 is missing")
}
