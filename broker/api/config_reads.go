package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// configReads reads the settings of topics and groups from ZooKeeper for one DescribeConfigs request. A read blocks for as
// long as ZooKeeper is unreachable, and the server handles only a few DescribeConfigs requests at a time. To keep the others going,
// such as the one that reports the outage, a request gives up its place while it reads (Request.Yield). A separate semaphore, slots,
// bounds the memory of the requests that have read settings.
type configReads struct {
	request       *server.Request
	zooKeeperLost func() bool   // reports whether the broker has lost its connection to ZooKeeper; may be nil
	slots         *budget.Slots // limits how many requests keep settings in memory
	holdsSlot     bool
}

// read returns the settings of the named resources by name. Without names, it does not call readZooKeeper.
func (c *configReads) read(
	ctx context.Context, names []string, readZooKeeper func(context.Context, []string) ([]zkmeta.ConfigEntry, error),
) (byName map[string]zkmeta.ConfigEntry, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	// The console gets an error instead of waiting. All its pages share a connection, so a request that waits would make
	// this broker look dead.
	fromConsole := protocol.IsConsole(c.request.Header.ClientID)
	if fromConsole && c.zooKeeperLost != nil && c.zooKeeperLost() {
		return nil, apierror.New(kerr.RequestTimedOut, "The broker has no connection to ZooKeeper")
	}
	var found []zkmeta.ConfigEntry
	c.request.Yield(func() {
		if !c.holdsSlot { // a request may read several times, and keeps one slot until end
			if err = c.slots.Acquire(ctx); err != nil {
				return
			}
			c.holdsSlot = true
		}
		found, err = readZooKeeper(ctx, names)
	})
	if err != nil {
		return nil, err
	}
	byName = make(map[string]zkmeta.ConfigEntry, len(names))
	for i, name := range names {
		byName[name] = found[i]
	}
	return byName, nil
}

func (c *configReads) end() {
	if c.holdsSlot {
		c.slots.Release()
	}
}
