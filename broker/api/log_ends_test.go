package api

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A replaced leader that does not know this must not make a consumer reset its offset.
func TestReplacedLeaderResetsNoConsumer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ns := newNodes(t, 2)
		ns.create(t0, 1, 2)
		ns.appendFive(t0)
		c, err := ns.brokers[1].dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		client := &world{t: t, conn: c}
		expect := func(state string, fetchCode, epochCode int16) {
			t.Helper()
			for offset, want := range map[int64]int16{4: 0, 6: fetchCode} {
				resp := call[*kmsg.FetchResponse](client, 11, fetchOne(t0.Topic, 0, offset))
				if got := resp.Topics[0].Partitions[0].ErrorCode; got != want {
					t.Errorf("%s: a fetch at %d has the error code %d, want %d", state, offset, got, want)
				}
			}
			resp := call[*kmsg.OffsetForLeaderEpochResponse](client, 4, &kmsg.OffsetForLeaderEpochRequest{
				ReplicaID: consumerID,
				Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
					Topic: t0.Topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{LeaderEpoch: 1}},
				}},
			})
			if got := resp.Topics[0].Partitions[0]; got.ErrorCode != epochCode || got.EndOffset != -1 {
				t.Errorf("%s: the end of the next epoch is %+v, want -1 and the error code %d", state, got, epochCode)
			}
		}
		expect("it leads", kerr.OffsetOutOfRange.Code, 0)
		ns.network.setApart(1, 2, true)
		ns.decides(2, 2)
		expect("it is cut off", kerr.NotLeaderForPartition.Code, kerr.NotLeaderForPartition.Code)
		ns.network.setApart(1, 2, false)
		expect("it is replaced", kerr.NotLeaderForPartition.Code, kerr.NotLeaderForPartition.Code)
	})
}
