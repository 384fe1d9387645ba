package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/internal/brokerhook"
)

func init() {
	brokerhook.SetAllBrokers = func(b any, ids []int32) { b.(*Broker).parts.allBrokers = ids }
	brokerhook.Abandon = func(b any) (session int64, password []byte) { return b.(*Broker).parts.abandon() }
}

func (p *parts) abandon() (session int64, password []byte) {
	p.isAbandoned = true
	id, password := p.zk.Session().SessionPassword()
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	_ = p.zk.Session().Stop(ended) // it cannot close the session, but it ends all waits for ZooKeeper
	return int64(id), password
}
