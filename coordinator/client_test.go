package coordinator

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
)

// echoBrokers respond with their id as the error code. Broker 3 never responds, and broker 4 fails.
type echoBrokers struct{}

func (echoBrokers) Send(ctx context.Context, to peer.Target, _ kmsg.Request) (kmsg.Response, error) {
	switch to.Broker {
	case 3:
		<-ctx.Done()
		return nil, ctx.Err()
	case 4:
		return nil, kerr.SaslAuthenticationFailed
	}
	return &kmsg.HeartbeatResponse{ErrorCode: int16(to.Broker)}, nil
}

func TestClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Client{Topic: counterTopic, View: cluster.NewView(), Sender: echoBrokers{}, Timeout: time.Second}
		expect := func(key string, broker int16, want *kerr.Error) {
			t.Helper()
			resp, err := c.Send(t.Context(), key, &kmsg.HeartbeatRequest{})
			var got *kerr.Error
			errors.As(err, &got)
			if got != want || want == nil && resp.(*kmsg.HeartbeatResponse).ErrorCode != broker {
				t.Errorf("%s: response %+v, error %v; want broker %d, %v", key, resp, err, broker, want)
			}
		}
		leaders := func(first, second int32) {
			c.View.Apply(cluster.Update{Topics: []cluster.TopicUpdate{{Name: counterTopic, Partitions: []cluster.Partition{{ID: 0, Leader: first}, {ID: 1, Leader: second}}}}})
		}
		expect(keyIn(0), 0, kerr.CoordinatorNotAvailable)
		leaders(1, 2)
		expect(keyIn(0), 1, nil)
		expect(keyIn(1), 2, nil)
		leaders(2, cluster.NoLeader)
		expect(keyIn(0), 2, nil)
		expect(keyIn(1), 0, kerr.CoordinatorNotAvailable)
		leaders(3, 4)
		expect(keyIn(0), 0, kerr.NetworkException)
		expect(keyIn(1), 0, kerr.NetworkException)
	})
}
