package peer_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
)

// A request without a response makes fail-over probe that broker. If the link is broken, the request gives up.
func TestSilentBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t, func(int, protocol.RequestHeader, kmsg.Request) kmsg.Response { return nil })
		view := cluster.NewView()
		view.Apply(cluster.Update{Brokers: []cluster.Broker{{ID: 2, Endpoints: []cluster.Endpoint{{Listener: "B", Host: "h", Port: 2}}}}})
		dial := func(ctx context.Context, _ cluster.Endpoint) (net.Conn, error) { return b.Dial(ctx) }
		p := startPoolWith(t, peer.Config{BrokerID: 1, Listener: "B", Dial: dial}, view)
		errs := make(chan error, 1)
		go func() {
			_, err := p.Send(t.Context(), peer.Target{Broker: 2, Purpose: peer.ForTransactions}, kmsg.NewPtrWriteTxnMarkersRequest())
			errs <- err
		}()
		synctest.Wait()
		for i, want := range [][]int32{nil, {2}, nil} {
			if got := p.TakeSilentBrokers(); !slices.Equal(got, want) {
				t.Errorf("check %d: the silent brokers are %v, want %v", i+1, got, want)
			}
		}
		view.SetLinks(cluster.Links{Broken: map[cluster.Link]bool{cluster.LinkBetween(2, 3): true}}, nil)
		synctest.Wait()
		if len(errs) > 0 {
			t.Fatalf("the request has ended for another link: %v", <-errs)
		}
		view.SetLinks(cluster.Links{Broken: map[cluster.Link]bool{cluster.LinkBetween(2, 1): true}}, nil)
		if err := <-errs; !errors.Is(err, peer.ErrGone) {
			t.Errorf("error %v, want ErrGone", err)
		}

		// The controller's requests name their endpoint. They give up too while the probes get no response.
		view.SetLinks(cluster.Links{}, []int32{2})
		to := peer.Target{Broker: 2, Purpose: peer.FromController, Endpoint: cluster.Endpoint{Listener: "B", Host: "h", Port: 2}}
		if _, err := p.Send(t.Context(), to, kmsg.NewPtrUpdateMetadataRequest()); !errors.Is(err, peer.ErrGone) {
			t.Errorf("error %v, want ErrGone", err)
		}
	})
}
