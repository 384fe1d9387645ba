package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/facts"
)

// errLostRelay is the error for a relay topic that looks like an ordinary one after a restore.
var errLostRelay = errors.New("is a relay topic that has lost its settings in a restore")

// checkNotLostRelay returns errLostRelay with the cure, or nil.
func checkNotLostRelay(ctx context.Context, cl cluster, topic string) error {
	if !facts.RestoredTopics(ctx, cl, topic)[topic].Waits(diagnose.LostRelay) {
		return nil
	}
	return fmt.Errorf("topic %s %w, and passes nothing on; repeat gracchus relay create %[1]s with all routes and settings, then run gracchus restore --confirm %[1]s", topic, errLostRelay)
}

// warnOfLostRelays names the relay topics that a list lacks after a restore. It reports whether there are any.
func warnOfLostRelays(ctx context.Context, cl cluster, out io.Writer, q facts.RelayQuery) bool {
	if len(q.Metadata.Brokers) == 0 {
		return false
	}
	id := q.Metadata.Brokers[0].NodeID
	ctx, cancel := context.WithTimeout(ctx, q.Patience)
	defer cancel()
	problems, _, _ := facts.Restore(ctx, cl.Broker(int(id)), id) // the user may lack this right
	for _, p := range problems {
		if p.Check == string(diagnose.LostRelay) {
			warn(out, fmt.Sprintf("%s %s Topics: %s", p.What, p.Do, strings.Join(p.Affected, ", ")))
			return true
		}
	}
	return false
}

// warnOfWaitingRelays warns before the deletion of relay topics that wait after a restore. Nobody counts their records.
func warnOfWaitingRelays(ctx context.Context, cl cluster, out io.Writer, deleted []string) {
	restored := facts.RestoredTopics(ctx, cl, deleted...)
	for _, name := range deleted {
		if restored[name].Waits(diagnose.LostRelay, diagnose.RecreatedRelay, diagnose.OldRelay) {
			fmt.Fprintf(out, "warning: relay topic %s waits after a restore. It may have pending records, which will never be passed on. To keep them, see gracchus restore --pending.\n", printable(name))
		}
	}
}

// waitingQueues returns an error for each of the topics whose queues wait after a restore.
func waitingQueues(ctx context.Context, cl cluster, topics []string) (errs []error) {
	restored := facts.RestoredTopics(ctx, cl, topics...)
	for _, name := range topics {
		if restored[name].Waits(diagnose.LostQueue, diagnose.OldQueues) {
			errs = append(errs, fmt.Errorf("after a restore, the queues of topic %s deliver nothing until you run gracchus restore --confirm %[1]s; first see gracchus restore --pending", name))
		}
	}
	return errs
}

// isLostQueue reports whether a restore has brought a queue of these topics back without its settings.
func isLostQueue(ctx context.Context, cl cluster, name string, topics []string) bool {
	for _, t := range facts.RestoredTopics(ctx, cl, topics...) {
		if slices.Contains(t.LostQueues, name) {
			return true
		}
	}
	return false
}
