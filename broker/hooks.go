package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/internal/brokerhook"
)

// init sets the functions that package brokertest calls.
func init() {
	brokerhook.SetAllBrokers = func(b any, ids []int32) { b.(*Broker).parts.allBrokers = ids }
	brokerhook.Abandon = func(b any) (session int64, password []byte) { return b.(*Broker).parts.abandon() }
}

// abandon simulates a crash: the later stop waits neither for other brokers nor for ZooKeeper. It returns the ZooKeeper session that
// the broker leaves behind.
func (p *parts) abandon() (session int64, password []byte) {
	p.isAbandoned = true
	id, password := p.zk.Session().SessionPassword()
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	_ = p.zk.Session().Stop(ended) // with a cancelled context, Stop leaves the session open, but ends all waits
	return int64(id), password
}
