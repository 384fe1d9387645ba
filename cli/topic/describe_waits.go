package topic

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/protocol/replicastatus"
)

// describedWait says why a partition serves nobody.
type describedWait struct {
	replicastatus.Wait
	Do string `json:"do"` // how to end the wait, or to give up
}

func describeWait(wait *replicastatus.Wait) *describedWait {
	if wait == nil {
		return nil
	}
	return &describedWait{*wait, diagnose.Waits([]replicastatus.Wait{*wait})[0].Do}
}

// waitWarnings says which partitions of the topics wait, for whom, and what to do.
func waitWarnings(topics []Described) (warnings []string) {
	var waits []replicastatus.Wait
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.Wait != nil {
				waits = append(waits, p.Wait.Wait)
			}
		}
	}
	for _, p := range diagnose.Waits(waits) {
		warnings = append(warnings, fmt.Sprintf("%s: %s %s", affectedText(p), p.What, p.Do))
	}
	return warnings
}

func affectedText(p diagnose.Problem) string {
	names := strings.Join(p.Affected, ", ")
	if more := p.Total - len(p.Affected); more > 0 {
		return fmt.Sprintf("%s and %d more", names, more)
	}
	return names
}

// servedLogs lists the offsets of the partitions that do not wait. The client would repeat a request for the others
// until its time is over.
func servedLogs(ctx context.Context, cl connect.Cluster, topics kadm.TopicDetails, names []string, waits admin.Waits) admin.Logs {
	if len(waits) == 0 {
		return admin.ListLogs(ctx, cl.Admin, names...)
	}
	served := map[string][]int32{}
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if p.Leader >= 0 && waits.Of(p.Topic, p.Partition) == nil {
			served[p.Topic] = append(served[p.Topic], p.Partition)
		}
	})
	return admin.ListLogsOf(ctx, cl, served)
}
