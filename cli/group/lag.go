package group

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/connect"
)

// addLags sets the lag of each group for which all offsets are known. It returns how many groups have none.
// The number of requests does not grow with the number of groups.
func addLags(ctx context.Context, cl connect.Cluster, groups []Listed) (unknown int) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // the list is useful without them
	defer cancel()
	var consumers, queues []string
	for _, g := range groups {
		if g.Type == admin.ShareGroup {
			queues = append(queues, g.Name)
		} else {
			consumers = append(consumers, g.Name)
		}
	}
	lags := consumerLags(ctx, cl, consumers)
	maps.Copy(lags, queueLags(ctx, cl, queues))
	for i := range groups {
		if lag, ok := lags[groups[i].Name]; ok {
			groups[i].Lag = &lag
		} else {
			unknown++
		}
	}
	return unknown
}

func consumerLags(ctx context.Context, cl connect.Cluster, names []string) map[string]int64 {
	committed := cl.Admin.FetchManyOffsets(ctx, names...)
	topics := map[string]bool{}
	for _, g := range committed {
		for topic := range g.Fetched {
			topics[topic] = true
		}
	}
	var ends kadm.ListedOffsets
	if len(topics) > 0 {
		ends, _ = cl.Admin.ListEndOffsets(ctx, slices.Collect(maps.Keys(topics))...) // a missing end makes the lag unknown
	}
	lags := map[string]int64{}
	for name, g := range committed {
		lag, complete := int64(0), g.Err == nil
		g.Fetched.Each(func(o kadm.OffsetResponse) {
			end, found := ends.Lookup(o.Topic, o.Partition)
			switch {
			case o.Err == nil && o.At < 0, errors.Is(ends[o.Topic][-1].Err, kerr.UnknownTopicOrPartition): // no offset, or no topic any more
			case o.Err != nil || !found || end.Err != nil:
				complete = false
			default:
				lag += max(end.Offset-o.At, 0)
			}
		})
		if complete {
			lags[name] = lag
		}
	}
	return lags
}

func queueLags(ctx context.Context, cl connect.Cluster, names []string) map[string]int64 {
	lags := map[string]int64{}
	if len(names) == 0 {
		return lags
	}
	described, _ := cl.Admin.DescribeShareGroupOffsets(ctx, names...) // the lag of a missing group is unknown
	for name, g := range described {
		lag, complete := int64(0), g.Err == nil
		g.Offsets.Each(func(o kadm.ShareOffset) {
			deleted := errors.Is(o.Err, kerr.UnknownTopicOrPartition) || errors.Is(o.Err, kerr.UnknownTopicID)
			if o.Err == nil {
				lag += max(o.Lag, 0)
			}
			complete = complete && (deleted || o.Err == nil && (o.Lag >= 0 || o.StartOffset < 0))
		})
		if complete {
			lags[name] = lag
		}
	}
	return lags
}
