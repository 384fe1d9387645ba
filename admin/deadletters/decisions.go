package deadletters

import (
	"context"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Decisions are the user's choices for the letters at which a run would otherwise stop. Old and Superseded are "send", "skip", or "" to
// stop. They apply to the letters with the [Outcome] of the same name.
type Decisions struct {
	Old, Superseded string
	SkipOtherTopics bool
}

// Decide sets OldBefore, SendSuperseded and Skip from the user's choices. It asks the group's coordinator for the retention of offsets.
func (r *Resender) Decide(ctx context.Context, client *kadm.Client, coordinator int32, d Decisions) {
	if d.Old != "send" {
		r.OldBefore = time.Now().Add(-offsetsRetention(ctx, client, coordinator))
	}
	r.SendSuperseded = d.Superseded == "send"
	if d.Old == "skip" {
		r.Skip = append(r.Skip, Old)
	}
	if d.Superseded == "skip" {
		r.Skip = append(r.Skip, Superseded)
	}
	if d.SkipOtherTopics {
		r.Skip = append(r.Skip, OtherTopic)
	}
}

// offsetsRetention returns how long a broker keeps committed offsets, or the default if the user may not ask.
func offsetsRetention(ctx context.Context, client *kadm.Client, broker int32) time.Duration {
	const maxMinutes = 50 * 365 * 24 * 60 // 50 years; the limit prevents an overflow of the Duration
	described, _ := client.DescribeBrokerConfigs(ctx, broker)
	for _, resource := range described {
		for _, c := range resource.Configs {
			if minutes, err := strconv.ParseInt(c.MaybeValue(), 10, 32); err == nil && c.Key == "offsets.retention.minutes" {
				return time.Duration(min(minutes, maxMinutes)) * time.Minute
			}
		}
	}
	return 7 * 24 * time.Hour
}
