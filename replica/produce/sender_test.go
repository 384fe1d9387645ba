package produce

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
)

// closingPeers keeps the last request, and responds like a broker that closes the connection.
type closingPeers struct{ last *kmsg.ProduceRequest }

func (p *closingPeers) Send(_ context.Context, _ peer.Target, req kmsg.Request) (kmsg.Response, error) {
	p.last = req.(*kmsg.ProduceRequest)
	return nil, errors.New("connection closed")
}

// Otherwise every attempt would fail, and the batches behind it would wait for ever.
func TestLargeBatchGetsMoreTimeOrIsRefused(t *testing.T) {
	peers := &closingPeers{}
	s := Sender{Peers: peers, MaxRequestBytes: 11 << 20}
	if _, err := s.produce(t.Context(), 2, protocol.TopicPartition{}, make([]byte, 11<<20), Options{}); !errors.Is(err, kerr.MessageTooLarge) {
		t.Errorf("a batch above the limit of requests gets %v", err)
	}
	_, _ = s.produce(t.Context(), 2, protocol.TopicPartition{}, make([]byte, 10<<20), Options{})
	if ms := peers.last.TimeoutMillis; ms != 2500 {
		t.Errorf("the replicas get %d ms for 10 MiB, want 2500", ms)
	}
}
