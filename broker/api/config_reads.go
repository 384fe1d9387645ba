package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin/report"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// configReads reads the settings of topics and groups for one DescribeConfigs request. A read waits as long as
// ZooKeeper is missing. Meanwhile the server runs the requests that need no ZooKeeper, such as the report of that
// problem.
type configReads struct {
	request  *server.Request
	lost     func() bool   // the broker has no connection to ZooKeeper; may be nil
	slots    *budget.Slots // limits how many requests keep settings in memory
	acquired bool
}

// read returns the entries by name. It calls from, unless there are no names.
func (c *configReads) read(ctx context.Context, names []string, from func(context.Context, []string) ([]zkmeta.ConfigEntry, error)) (byName map[string]zkmeta.ConfigEntry, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	// All pages of a console share a connection, so a request that waits would make this broker look dead.
	if c.request.Header.ClientID == report.ConsoleClientID && c.lost != nil && c.lost() {
		return nil, apierror.New(kerr.RequestTimedOut, "The broker has no connection to ZooKeeper")
	}
	var found []zkmeta.ConfigEntry
	c.request.Yield(func() {
		if !c.acquired {
			if err = c.slots.Acquire(ctx); err != nil {
				return
			}
			c.acquired = true
		}
		found, err = from(ctx, names)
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

// end lets the next request read.
func (c *configReads) end() {
	if c.acquired {
		c.slots.Release()
	}
}
