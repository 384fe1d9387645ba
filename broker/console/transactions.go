package console

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// checkTransactions looks for transactions that hold back the consumers of the topics that the user can see.
func checkTransactions(ctx context.Context, client *kgo.Client, meta *kmsg.MetadataResponse) (problems []diagnose.Problem, notes []string) {
	found := admin.HeldBack(ctx, client, meta, responseTimeout)
	if found.Err != nil {
		notes = append(notes, "Some open transactions were not checked: "+explain(found.Err)+".")
	}
	return diagnose.Transactions(time.Now(), found.List), notes
}
