package mirror

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// resolveForks prints the forks. With --discard, it truncates the logs at their forks and compares them again. A topic that differs
// only by gaps needs no --discard. It leaves a whole topic alone if any of its logs cannot be truncated. It returns the mirror's new
// state, and the forks that remain.
func (f following) resolveForks(ctx context.Context, m *mirrors.Mirror, forks []mirrors.Fork) (*mirrors.Mirror, []mirrors.Fork, error) {
	stays := map[string]bool{} // the topics with a log that is not truncated
	for _, fork := range forks {
		stays[fork.Topic] = stays[fork.Topic] || fork.Refusal != "" || !f.Discard && !fork.IsOnlyGap()
		if 0 <= fork.Offset && fork.Offset < fork.End && !fork.IsOnlyGap() { // Offset is −1 if the fork was not found
			say(f.cmd, "%s: only this cluster has the offsets %d to %d", fork.TopicPartition, fork.Offset, fork.End-1)
		}
	}
	truncations := lists.WithoutFunc(forks, func(fork mirrors.Fork) bool { return stays[fork.Topic] })
	discarded := lists.WithoutFunc(truncations, mirrors.Fork.IsOnlyGap)
	// The topics in the state Discarding are those that an earlier command has begun to truncate.
	if len(truncations)+len(m.Names(mirrorconfig.Discarding)) == 0 {
		return m, forks, nil
	}
	// With --yes no question waits for an answer, so the second comparison below is skipped too.
	if yes, _ := f.cmd.Flags().GetBool("yes"); !yes && len(discarded) > 0 {
		if err := cmdline.Agree(f.cmd, "Delete %s for good?", amount(discarded)); err != nil {
			return m, forks, nil // the user has not agreed, so the caller reports the forks that remain
		}
		// The logs may have grown while the question waited. The command must delete only what the user has agreed to.
		_, currentForks, err := f.Compare(ctx, m.Names())
		if err != nil {
			return nil, nil, err
		}
		if !slices.Equal(currentForks, forks) {
			return nil, nil, errors.New("the logs have changed since the question")
		}
	}
	if err := f.BeginTruncation(ctx, truncations); err != nil {
		return nil, nil, err
	}
	if err := f.FinishTruncation(ctx, m.Names()); err != nil {
		return nil, nil, err
	}
	if len(discarded) > 0 {
		say(f.cmd, "discarded %s", amount(discarded))
	}
	if gaps := lists.Filter(truncations, mirrors.Fork.IsOnlyGap); len(gaps) > 0 {
		warn(f.cmd, "removed the gap of "+text.Count(len(gaps), "partition")+"; restart consumers without a group that have read lost records")
	}
	sayRewound(f.cmd, f.Rewound())
	return f.Compare(ctx, m.Names())
}

// sayRewound names the groups whose committed offsets were set back to a fork.
func sayRewound(cmd *cobra.Command, groups []string) {
	if len(groups) > 0 {
		say(cmd, "set back %s: %s", text.Count(len(groups), "group"), text.List(groups, maxListedNames))
	}
}
