package outages

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

// probeTick is the time between two attempts of the probe.
const probeTick = 20 * time.Millisecond

// probe is a producer without back-off or time-outs. While a produce fails or is late, it asks all brokers for the
// leaders, and believes the highest epoch. So it waits only as long as the cluster cannot take the record.
type probe struct {
	task   clientTask
	acks   int16
	doubts [runner.ClusterSize]chan struct{} // wake the goroutine that asks a broker

	mu      sync.Mutex
	leaders [runner.ClusterSize]struct{ id, epoch int32 } // by partition
}

func startProbe(t clientTask, acks int16) {
	p := &probe{task: t, acks: acks}
	for i := range runner.ClusterSize {
		p.doubts[i], p.leaders[i].id = make(chan struct{}, 1), 1
	}
	for i := range int32(runner.ClusterSize) {
		go p.askForLeaders(t.brokers[i], p.doubts[i])
		conn := &redialer{addr: t.brokers[0]}
		go t.repeat(OpProduce, i, probePause, func(begin []byte) error {
			for p.attempt(conn, i, begin) != nil {
				p.doubt()
				time.Sleep(probeTick)
			}
			return nil
		})
	}
}

func (p *probe) doubt() {
	for _, wake := range p.doubts {
		select {
		case wake <- struct{}{}:
		default:
		}
	}
}

func (p *probe) askForLeaders(addr string, doubts <-chan struct{}) {
	conn := redialer{addr: addr}
	for range doubts {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		response, err := conn.ask(ctx, wire.MetadataRequest(p.task.topic))
		cancel()
		if err == nil {
			for _, partition := range response.(*kmsg.MetadataResponse).Topics[0].Partitions {
				p.learn(partition.Partition, partition.Leader, partition.LeaderEpoch)
			}
		}
		time.Sleep(probeTick)
	}
}

func (p *probe) learn(partition, id, epoch int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if known := &p.leaders[partition]; id > 0 && epoch >= known.epoch {
		known.id, known.epoch = id, epoch
	}
}

func (p *probe) leader(partition int32) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.task.brokers[p.leaders[partition].id-1]
}

// attempt sends a record once. Like any client, it stays with a broker as long as that one acknowledges.
func (p *probe) attempt(conn *redialer, partition int32, value []byte) error {
	if conn.wire == nil {
		conn.addr = p.leader(partition)
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go p.cancelIfReplaced(ctx, cancel, partition, conn.addr)
	request := wire.ProduceRequest(p.task.topic, partition, wire.BatchOfOne(value))
	request.Acks = p.acks
	response, err := conn.ask(ctx, request)
	if err != nil {
		return err
	}
	result := response.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if result.ErrorCode != 0 {
		p.learn(partition, result.CurrentLeader.LeaderID, result.CurrentLeader.LeaderEpoch)
		conn.close()
	}
	return kerr.ErrorForCode(result.ErrorCode)
}

func (p *probe) cancelIfReplaced(ctx context.Context, cancel func(), partition int32, addr string) {
	for wait := 5 * probeTick; ; wait = probeTick {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		p.doubt()
		if p.leader(partition) != addr {
			cancel()
		}
	}
}
