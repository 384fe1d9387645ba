package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
)

// describedTiers says where the records of a partition with tiered storage are. A nil field, null in JSON, means unknown. In the
// output, "copied" means uploaded. The fields Behind* describe the segments that are rolled, but not uploaded yet.
type describedTiers struct {
	State            string               `json:"state"`
	LocalStartOffset *int64               `json:"localStartOffset"`
	UploadedOffset   *int64               `json:"copiedOffset"` // also null if nothing is uploaded
	LocalBytes       *int64               `json:"localBytes"`
	RemoteBytes      *int64               `json:"remoteBytes"`
	RemoteSegments   *int64               `json:"remoteSegments"`
	BehindBytes      *int64               `json:"behindBytes"`
	BehindSegments   *int64               `json:"behindSegments"`
	BehindSinceMS    int64                `json:"behindSinceMs,omitempty"` // when the oldest of them was last written
	Failures         []tierstatus.Failure `json:"failures,omitempty"`
}

func newDescribedTiers(p diagnose.TieredPartition) *describedTiers {
	return &describedTiers{
		State:            p.State,
		LocalStartOffset: output.Known(p.LocalStart),
		UploadedOffset:   output.Known(p.Uploaded),
		LocalBytes:       output.Known(p.LocalBytes),
		RemoteBytes:      output.Known(p.RemoteBytes),
		RemoteSegments:   output.Known(p.RemoteSegments),
		BehindBytes:      output.Known(p.BehindBytes),
		BehindSegments:   output.Known(p.BehindSegments),
		BehindSinceMS:    p.BehindSinceMS,
		Failures:         p.Failures,
	}
}

// addTiers asks the leaders of the tiered topics where their records are, and adds that to the partitions. It returns warnings
// about what is wrong or unknown.
func addTiers(ctx context.Context, cl connect.Cluster, topics []Described) (warnings []string) {
	byName := map[string]Described{}
	for _, t := range topics {
		if t.Tiered != nil {
			byName[t.Name] = t
			for i := range t.Partitions {
				t.Partitions[i].Tiered = &describedTiers{State: diagnose.TierUnknown} // stays if the leader gives no report
			}
		}
	}
	tiered, err := admin.NamedTieredTopics(ctx, cl.Client.Client, slices.Collect(maps.Keys(byName)))
	if err != nil {
		warnings = append(warnings, fmt.Sprintf("the remote segments of some topics are unknown: %v", err))
	}
	byNumber := func(d describedPartition, id int32) int { return cmp.Compare(d.Partition, id) }
	for _, t := range tiered {
		partitions := byName[t.Name].Partitions // sorted by number; the slice is shared with the caller's topics
		for _, p := range t.Partitions {
			if i, found := slices.BinarySearchFunc(partitions, p.ID(), byNumber); found {
				partitions[i].Tiered = newDescribedTiers(p)
			}
		}
	}
	for _, problem := range diagnose.TieredTopics(tiered, time.Now()) {
		warnings = append(warnings, problem.What+" "+problem.Do)
	}
	for _, fact := range admin.UnknownTiers(tiered) {
		warnings = append(warnings, fmt.Sprintf("%s are unknown: %v", fact.What, fact.Err))
	}
	return warnings
}

// cells returns the columns of a tiered partition. If forPeople is set, sizes get a unit. Otherwise they are plain numbers of bytes.
func (d *describedTiers) cells(forPeople bool) []any {
	size := func(n *int64) any {
		if n == nil || !forPeople {
			return n
		}
		return text.Bytes(*n, text.ThreeDigits)
	}
	return []any{d.LocalStartOffset, d.UploadedOffset, size(d.LocalBytes), size(d.RemoteBytes), size(d.BehindBytes), d.State}
}

func printTiers(out io.Writer, topics []Described) error {
	table := output.NewTable(out, "TOPIC", "PARTITION", "LOCAL START", "COPIED TO", "LOCAL", "REMOTE", "BEHIND", "STATE")
	var retention strings.Builder
	for _, t := range topics {
		if t.Tiered == nil {
			continue
		}
		for _, p := range t.Partitions {
			table.Add(append([]any{t.Name, p.Partition}, p.Tiered.cells(true)...)...)
		}
		fmt.Fprintf(&retention, "%s is tiered: the local retention is %v, and the total retention is %v\n",
			output.Printable(t.Name), t.Tiered.Local, t.Tiered.Total)
	}
	if len(table.Rows) == 0 {
		return nil
	}
	fmt.Fprintln(out)
	tableErr := table.Print()
	retentionErr := output.Write(out, retention.String())
	return errors.Join(tableErr, retentionErr)
}
