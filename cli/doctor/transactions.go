package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// examineTransactions looks for transactions that hold back consumers.
func (r *Report) examineTransactions(ctx context.Context, cl *client.Client, metadata *kmsg.MetadataResponse) {
	found := admin.HeldBack(ctx, cl.Client, metadata, limit/4)
	good := ""
	if found.Err != nil {
		r.skip("some open transactions", found.Err)
	} else if found.Silent == nil && len(found.List) > 0 {
		good = fmt.Sprintf("%s open, for less than %v.", text.CountAs(len(found.List), "transaction is", "transactions are"), diagnose.LongTransaction)
	}
	r.add(diagnose.Transactions(time.Now(), found.List), good)
}
