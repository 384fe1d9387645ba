package moves

import (
	"context"
	"encoding/binary"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/protocol"
)

// lateController is a fake cluster with the partition a-0 on the brokers 1 and 0. It responds to an election only
// after the request's timeout.
type lateController struct {
	elects int32
	leader atomic.Int32
}

func (f *lateController) respond(req kmsg.Request) kmsg.Response {
	time.Sleep(time.Millisecond) // the network
	resp := req.ResponseKind()
	switch resp := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		kversion.V2_3_0().EachMaxKeyVersion(func(key, version int16) {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: version})
		})
	case *kmsg.MetadataResponse:
		resp.ControllerID = 0
		resp.Brokers = []kmsg.MetadataResponseBroker{{NodeID: 0, Host: "127.0.0.1"}, {NodeID: 1, Host: "127.0.0.1"}}
		p := kmsg.MetadataResponseTopicPartition{Leader: f.leader.Load(), Replicas: []int32{1, 0}, ISR: []int32{1, 0}}
		resp.Topics = []kmsg.MetadataResponseTopic{{Topic: new("a"), Partitions: []kmsg.MetadataResponseTopicPartition{p}}}
	case *kmsg.ElectLeadersResponse:
		f.leader.Store(f.elects)
		time.Sleep(time.Duration(req.(*kmsg.ElectLeadersRequest).TimeoutMillis) * time.Millisecond)
		p := kmsg.ElectLeadersResponseTopicPartition{ErrorCode: kerr.RequestTimedOut.Code}
		resp.Topics = []kmsg.ElectLeadersResponseTopic{{Topic: "a", Partitions: []kmsg.ElectLeadersResponseTopicPartition{p}}}
	}
	return resp
}

// serve reads the requests of Kafka 2.3, whose headers have no tagged fields.
func (f *lateController) serve(conn net.Conn) {
	defer conn.Close()
	for order := binary.BigEndian; ; {
		frame, err := protocol.ReadFrame(conn, 1<<20, nil)
		if err != nil {
			return
		}
		req := kmsg.RequestForKey(int16(order.Uint16(frame)))
		req.SetVersion(int16(order.Uint16(frame[2:])))
		correlationID, body := frame[4:8:8], frame[10+order.Uint16(frame[8:]):]
		if req.ReadFrom(body) != nil {
			return
		}
		resp := f.respond(req).AppendTo(correlationID)
		if _, err := conn.Write(append(order.AppendUint32(nil, uint32(len(resp))), resp...)); err != nil {
			return
		}
	}
}

func (f *lateController) runElect(t *testing.T) error {
	var serving sync.WaitGroup
	defer serving.Wait()
	cl, err := kgo.NewClient(kgo.MaxVersions(kversion.V2_3_0()), kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		serving.Go(func() { f.serve(server) })
		return client, nil
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	return Cluster{Client: cl, Timeout: 30 * time.Second}.Elect(t.Context(), []plan.ID{{Topic: "a"}})
}

func TestElectWithALateResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &lateController{elects: 1}
		if err := f.runElect(t); err != nil || f.leader.Load() != 1 {
			t.Errorf("the leader is %d, and the error is %v; want 1 and none", f.leader.Load(), err)
		}
	})
}

func TestElectReportsAFailedElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := (&lateController{elects: 0}).runElect(t); err == nil || !strings.Contains(err.Error(), "run gracchus topic elect") {
			t.Errorf("the error is %v, want one that names the next step", err)
		}
	})
}
