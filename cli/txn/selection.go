package txn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cli/connect"
)

// selection says which transactions a command is about.
type selection struct {
	ids       []string // transactional ids
	producers []int64
}

// addFlags adds the flag --producer-id to a command, and the shell's completion of transactional ids.
func (s *selection) addFlags(cmd *cobra.Command, c *connect.Flags) {
	cmd.Flags().Int64SliceVar(&s.producers, "producer-id", nil, "the transaction of the producer with this `id`; may be repeated")
	const anyNumberOfArgs = 0
	cmd.ValidArgsFunction = c.Complete(anyNumberOfArgs, func(ctx context.Context, cl connect.Cluster) ([]string, error) {
		listed, err := cl.Admin.ListTransactions(ctx, nil, nil)
		return listed.TransactionalIDs(), err
	})
}

func (s *selection) empty() bool { return len(s.ids)+len(s.producers) == 0 }

// filter returns the selected transactions. The error names each id and producer that has none.
func (s *selection) filter(all []diagnose.Transaction) (selected []diagnose.Transaction, err error) {
	for _, t := range all {
		isNamed := t.ID != "" && slices.Contains(s.ids, t.ID)
		if isNamed || slices.Contains(s.producers, t.ProducerID) {
			selected = append(selected, t)
		}
	}
	for _, id := range s.ids {
		if !slices.ContainsFunc(selected, func(t diagnose.Transaction) bool { return t.ID == id }) {
			hint := ""
			if _, numberErr := strconv.ParseInt(id, 10, 64); numberErr == nil {
				hint = "; for a producer, write --producer-id " + id
			}
			message := fmt.Sprintf("there is no transactional id %s that this user may see%s", id, hint)
			err = errors.Join(err, &explain.Error{Text: message, Err: kerr.TransactionalIDNotFound})
		}
	}
	for _, id := range s.producers {
		if !slices.ContainsFunc(selected, func(t diagnose.Transaction) bool { return t.ProducerID == id }) {
			message := fmt.Sprintf("there is no transaction of producer %d", id)
			err = errors.Join(err, &explain.Error{Text: message, Err: kerr.TransactionalIDNotFound})
		}
	}
	return selected, err
}
