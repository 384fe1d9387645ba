package relay

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// warnOfWeakTargets warns about those of the topics that do not take or keep all that a relay topic accepts.
func warnOfWeakTargets(ctx context.Context, cl connect.Cluster, out io.Writer, relay string, targets []string) {
	topics := []diagnose.RelayTopic{{Name: relay}}
	for _, name := range targets {
		topics[0].Routes = append(topics[0].Routes, diagnose.RelayRoute{Target: name})
	}
	admin.RelayTargets(ctx, admin.TopicQuery{Client: cl.Client.Client}, topics)
	for _, p := range diagnose.WeakTopics(&topics[0]) {
		output.Warn(out, p.What+" "+p.Do)
	}
}

// WarnOfDeletion says what the deletion of topics means for relay topics. It leaves out what the user may not see,
// so it returns an error only if the cluster does not respond.
func WarnOfDeletion(ctx context.Context, cl connect.Cluster, out io.Writer, deleted []string) error {
	q, err := admin.NewTopicQuery(ctx, cl.Client.Client)
	if err != nil {
		return err
	}
	relays, _ := admin.RelaySettings(ctx, q)
	warnOfWaitingRelays(ctx, cl, out, deleted)
	doomed := map[string]bool{}
	for _, relay := range relays {
		doomed[relay.Name] = slices.Contains(deleted, relay.Name)
		if doomed[relay.Name] {
			continue
		}
		for _, name := range relay.NamedTopics() {
			if slices.Contains(deleted, name) {
				role, effect, other := relay.RoleOf(name)
				fmt.Fprintln(out, output.Printable(fmt.Sprintf("warning: %s is the %s of relay topic %s. Without it, %s. %s.", name, role, relay.Name, effect, strings.ToUpper(other[:1])+other[1:])))
			}
		}
	}
	only := *q.Metadata
	only.Topics = slices.DeleteFunc(slices.Clone(only.Topics), func(t kmsg.MetadataResponseTopic) bool { return !doomed[text.OrEmpty(t.Topic)] })
	q.Metadata = &only
	relays, _ = admin.Relays(ctx, q)
	for _, relay := range relays {
		if total, _ := relay.Total(); total.Pending() > 0 {
			fmt.Fprintf(out, "warning: relay topic %s has %s, which will never be passed on.\n", output.Printable(relay.Name), text.Count(total.Pending(), "pending record"))
		}
	}
	return nil
}

// warnOfLostRelays names the relay topics that a list lacks after a restore. It reports whether there are any.
func warnOfLostRelays(ctx context.Context, cl connect.Cluster, out io.Writer, q admin.TopicQuery) bool {
	if len(q.Metadata.Brokers) == 0 {
		return false
	}
	id := q.Metadata.Brokers[0].NodeID
	ctx, cancel := context.WithTimeout(ctx, q.Patience)
	defer cancel()
	problems, _, _ := admin.Restore(ctx, cl.Broker(int(id)), id) // the user may lack this right
	for _, p := range problems {
		if p.Check == diagnose.CheckRestoreLostRelay {
			output.Warn(out, fmt.Sprintf("%s %s Topics: %s", p.What, p.Do, strings.Join(p.Affected, ", ")))
			return true
		}
	}
	return false
}

// warnOfWaitingRelays warns before the deletion of relay topics that wait after a restore. Nobody counts their records.
func warnOfWaitingRelays(ctx context.Context, cl connect.Cluster, out io.Writer, deleted []string) {
	restored := admin.RestoredTopics(ctx, cl, deleted...)
	for _, name := range deleted {
		if restored[name].Waits(diagnose.LostRelay, diagnose.RecreatedRelay, diagnose.OldRelay) {
			fmt.Fprintf(out, "warning: relay topic %s waits after a restore. It may have pending records, which will never be passed on. To keep them, see gracchus restore --pending.\n", output.Printable(name))
		}
	}
}
