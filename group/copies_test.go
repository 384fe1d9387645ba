package group

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

var firstOfT = protocol.TopicPartition{Topic: "t"}

func (l *lab) writeCopy(group string, c Copy, action CopyAction) error {
	return l.c.WriteCopies(l.t.Context(), group, []CopyChange{{firstOfT, c, action}})
}

func (l *lab) expectCopies(group string, want ...Copy) {
	l.t.Helper()
	all := map[protocol.TopicPartition]Copy{}
	for _, c := range want {
		all[firstOfT] = c
	}
	if got, err := l.c.Copied(group); err != nil || !maps.Equal(got.Offsets, all) {
		l.t.Errorf("%s has the copies %v and %v, want %v", group, got.Offsets, err, want)
	}
}

// loadAgain begins another leadership of partition 1.
func (l *lab) loadAgain(epoch int32) {
	l.follows(1, epoch)
	l.leads(1, epoch+1)
	synctest.Wait()
}

func TestCopyIsInTheBatchOfItsOffset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, l, g := newLeader(t)
		defer l.stop()
		first := Copy{Offset: 7, LeaderEpoch: 3, Metadata: "m"}
		is(t, "commit", l.writeCopy(g, first, CommitCopy), nil)
		if got := fmt.Sprint(batchSizes(log, 1)); got != "[2]" {
			t.Errorf("the batches have %s records", got)
		}
		log.Refuse(kerr.NotEnoughReplicas)
		is(t, "refused commit", l.writeCopy(g, Copy{Offset: 4}, CommitCopy), kerr.CoordinatorNotAvailable)
		is(t, "refused deletion", l.writeCopy(g, Copy{Offset: -1}, CommitCopy), kerr.CoordinatorNotAvailable)
		log.Refuse(nil)
		is(t, "long metadata", l.writeCopy(g, Copy{Metadata: strings.Repeat("x", 5000)}, CommitCopy), kerr.OffsetMetadataTooLarge)
		for epoch := range int32(2) {
			l.expect(g, "t-0=7")
			l.expectCopies(g, first)
			l.loadAgain(6 + 2*epoch)
		}
		l.member(g)
		is(t, "commit with members", l.writeCopy(g, Copy{Offset: 4}, CommitCopy), kerr.NonEmptyGroup)
		l.expectCopies(g, first)
	})
}

func TestLargeCopiesAreSplitBetweenPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, l, g := newLeader(t)
		defer l.stop()
		var changes []CopyChange
		for partition := range int32(100) {
			changes = append(changes, CopyChange{protocol.TopicPartition{Topic: "t", Partition: partition}, Copy{Metadata: strings.Repeat("x", 4000)}, CommitCopy})
		}
		is(t, "commit", l.c.WriteCopies(t.Context(), g, changes), nil)
		if got := fmt.Sprint(batchSizes(log, 1)); got != "[34 34 34 34 34 30]" {
			t.Errorf("the batches have %s records", got)
		}
	})
}

func TestReleaseOfACopyUndoesNoCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, l, g := newLeader(t)
		defer l.stop()
		is(t, "commit", l.writeCopy(g, Copy{Offset: 7}, CommitCopy), nil)
		open := commitOf(g, 9)
		open.Producer = &Producer{ID: 1}
		<-l.commit(open)
		is(t, "release", l.writeCopy(g, Copy{Offset: 7, State: CopyReleased}, RememberCopy), nil)
		l.expectCopies(g, Copy{Offset: 7, State: CopyDue})
	})
}

func TestGroupWithOnlyCopiesIsHidden(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, l, g := newLeader(t)
		defer l.stop()
		inDrill, settings := Copy{Offset: 7, State: CopyInDrill}, &CopiedSettings{Values: map[string]string{"a": "1", "b": "2"}, Kept: []string{"b"}}
		is(t, "commit", l.writeCopy(g, inDrill, CommitCopy), nil)
		is(t, "settings", l.c.WriteCopiedSettings(t.Context(), g, "old", settings), nil)
		is(t, "delete", l.c.DeleteGroup(g), nil)
		l.loadAgain(6)
		l.expectCopies(g, inDrill)
		is(t, "delete again", l.c.DeleteGroup(g), kerr.GroupIDNotFound)
		listed, _ := l.c.List()
		described, _ := l.c.Describe(g)
		copied, _ := l.c.Copied(g)
		if len(listed) > 0 || described.State != Dead || !copied.Settings["old"].Equal(settings) {
			t.Errorf("got %v, %v and %v", listed, described, copied)
		}
		is(t, "forget", l.writeCopy(g, Copy{}, ForgetCopy), nil)
		is(t, "forget the settings", l.c.WriteCopiedSettings(t.Context(), g, "old", nil), nil)
		if used := l.c.groups.Usage().Bytes; used != 0 {
			t.Errorf("%d bytes are left", used)
		}
	})
}

func TestDescribeRecordsOfCopies(t *testing.T) {
	for want, r := range map[string][2][]byte{
		"map[group:g kind:mirror-offset partition:0 topic:t] map[leaderEpoch:3 metadata:m offset:7 queue:true state:drill] <nil>": {
			appendCopyKey(nil, "g", firstOfT), appendCopyValue(nil, Copy{7, 3, "m", true, CopyInDrill})},
		"map[group:g kind:mirror-settings mirror:old] map[kept:[a] settings:map[a:1]] <nil>": {
			memberKey(keyCopiedSettings, "g", "old"), appendCopiedSettings(nil, &CopiedSettings{map[string]string{"a": "1"}, []string{"a"}})},
	} {
		if got := fmt.Sprint(DescribeRecord(r[0], r[1])); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		for n := range len(r[1]) {
			if _, _, err := DescribeRecord(r[0], r[1][:n]); err == nil {
				t.Errorf("%d bytes of %x are accepted", n, r[1])
			}
		}
	}
}
