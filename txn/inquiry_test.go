package txn

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
)

// answers has what each broker answers. nil stands for Kafka, and a broker that is missing is down.
type answers map[int32]*Answer

func (a answers) Send(_ context.Context, to peer.Target, req kmsg.Request) (kmsg.Response, error) {
	answer, runs := a[to.Broker]
	if !runs {
		return nil, errDown
	}
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	if answer != nil {
		WriteAnswer(resp, answer)
	} else if len(req.(*kmsg.AddPartitionsToTxnRequest).Transactions) == 0 {
		return nil, context.DeadlineExceeded
	}
	return resp, nil
}

func TestFindingsNeedEveryCoordinator(t *testing.T) {
	first := &Answer{Covered: []int32{0}}
	for _, c := range []struct {
		name         string
		secondLeader int32
		answers      answers
		incomplete   error
		hasUnknown   bool
	}{
		{"all answer", 2, answers{1: first, 2: {Covered: []int32{1}}}, nil, false},
		{"one is loading", 2, answers{1: first, 2: {}}, errNoAnswer, false},
		{"one is down", 2, answers{1: first}, errDown, false},
		{"one has no leader", cluster.NoLeader, answers{1: first}, errNoAnswer, false},
		{"one is Kafka", 2, answers{1: first, 2: nil}, nil, true},
	} {
		view := cluster.NewView()
		view.Apply(cluster.Update{Topics: []cluster.TopicUpdate{{
			Name: protocol.TransactionStateTopic, Partitions: []cluster.Partition{{ID: 0, Leader: 1}, {ID: 1, Leader: c.secondLeader}},
		}}})
		coordinator := &Coordinator{markers: &markerSender{view: view, sender: c.answers, timeout: time.Minute}}
		f := coordinator.InquireAll(t.Context(), &Inquiry{Gaps: []PartitionGap{{}}})
		if !errors.Is(f.Incomplete, c.incomplete) || f.HasUnknown != c.hasUnknown {
			t.Errorf("%s: %+v", c.name, f)
		}
	}
}
