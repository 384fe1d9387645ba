package copier

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// A source mentions an idle partition only when it is new in the session.
func TestSessionBeginsAgainForAPartitionThatTheSourceStillHas(t *testing.T) {
	s, p, other := newSession(), &Partition{}, &Partition{name: protocol.TopicPartition{Partition: 1}}
	expect := func(what string, epoch int32, topics, forgotten int) {
		t.Helper()
		if req := s.request(1, 0); req.SessionEpoch != epoch || len(req.Topics) != topics || len(req.ForgottenTopics) != forgotten {
			t.Errorf("%s: %+v", what, req)
		}
		if err := s.responded(&kmsg.FetchResponse{SessionID: 7}); err != nil {
			t.Fatal(err)
		}
	}
	s.add(p)
	s.add(other)
	expect("the start", 0, 1, 0)
	s.remove(p)
	expect("an error", 1, 0, 1)
	s.add(p)
	expect("its next attempt", 2, 1, 0)
	s.remove(p)
	s.add(p)
	expect("both before one request", 0, 1, 0)
	s.add(&Partition{})
	expect("a new leadership", 0, 1, 0)
}
