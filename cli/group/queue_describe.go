package group

import (
	"context"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// describedQueue is what "group describe --json" adds for a share group. null means unknown.
type describedQueue struct {
	queueRecords
	DeadLetterTopic string `json:"deadLetterTopic"`
	Dead            *int64 `json:"dead"` // the dead letters in that topic that were not sent back
}

// queueRecords divides the lag of a queue, or of one of its partitions, by the state of the records.
type queueRecords struct {
	Ready          *int64               `json:"ready"`             // a worker can get them
	Unacknowledged *int64               `json:"unacknowledged"`    // workers hold them
	Waiting        *int64               `json:"waiting"`           // they wait for a later delivery, or until their dead letter is written
	Blocked        *sharestatus.Blocked `json:"blocked,omitempty"` // why a partition cannot write its dead letters
	queueHoldups
}

// queueHoldups has what slows a partition down. Empty fields are left out.
type queueHoldups struct {
	WaitingForKey int64             `json:"waitingForKey,omitempty"` // waiting records that an earlier one with their key holds up
	OldestLock    *sharestatus.Lock `json:"oldestLock,omitempty"`    // the record that a worker has held longest
	Limit         sharestatus.Limit `json:"limit,omitempty"`         // the limit that stops new deliveries
	Expired       int64             `json:"expired,omitempty"`       // records that were older than the queue's TTL
	LockTimeouts  int64             `json:"lockTimeouts,omitempty"`  // deliveries whose lock has expired
}

// readQueue returns the state of a share group. It tries again while the group has no coordinator.
func readQueue(ctx context.Context, cl connect.Cluster, g admin.Group) (q diagnose.Queue, err error) {
	// patience is the timeout for each stage of requests in admin.Queues. There are up to four stages.
	patience := 10 * time.Second
	if deadline, ok := ctx.Deadline(); ok {
		patience = time.Until(deadline) / 4
	}
	err = admin.AwaitCoordinator(ctx, func() error {
		q = admin.Queues(ctx, cl.Client.Client, []admin.Group{g}, patience)[0]
		return explain.For(q.Err, "", "group %s", g.Name)
	})
	return q, err
}

// addQueue reads the state of a share group, and adds its totals, its partitions and its warnings to g.
func (g *Described) addQueue(ctx context.Context, cl connect.Cluster, found admin.Group) error {
	q, err := readQueue(ctx, cl, found)
	if err != nil {
		return err
	}
	total := q.Total()
	// A negative number means unknown. g.Lag shows it as 0.
	g.Lag = max(total.Lag, 0)
	g.Queue = &describedQueue{
		queueRecords: queueRecords{
			Ready:          output.Known(total.Ready),
			Unacknowledged: output.Known(total.Unacknowledged),
			Waiting:        output.Known(total.Waiting),
		},
		DeadLetterTopic: q.DeadLetterTopic,
		Dead:            output.Known(q.Dead),
	}
	for _, p := range q.Partitions {
		records := &queueRecords{}
		if r := p.Report; r != nil { // the partition's leader has reported the states of the records
			records = &queueRecords{Ready: &r.Ready, Unacknowledged: &r.Unacknowledged, Waiting: &r.Waiting, Blocked: r.Blocked}
			records.queueHoldups = queueHoldups{
				WaitingForKey: r.WaitingForKey,
				OldestLock:    r.OldestLock,
				Limit:         r.Limit,
				Expired:       r.Expired,
				LockTimeouts:  r.LockTimeouts,
			}
		}
		g.Partitions = append(g.Partitions, groupPartition{
			Topic:     p.Topic,
			Partition: p.Partition,
			Offset:    output.Known(p.StartOffset),
			EndOffset: output.Known(p.EndOffset),
			Lag:       output.Known(p.Lag),
			Queue:     records,
		})
	}
	// Of the problems that "gracchus doctor" would find, show the failures, lost records and loops of dead letters.
	// p.What describes the problem, and p.Do is the advice.
	for _, p := range diagnose.Queues([]diagnose.Queue{q}) {
		if p.Level == diagnose.Failure || p.Check == diagnose.CheckQueueLostRecords || p.Check == diagnose.CheckQueueDeadLetterLoop {
			g.warnings = append(g.warnings, p.What+" "+p.Do)
		}
	}
	for _, p := range diagnose.Holdups(&q, time.Now()) {
		g.warnings = append(g.warnings, p.What+" "+p.Do)
	}
	// After a restore from a backup, a queue gets no records of a topic until the operator has confirmed that topic.
	for _, err := range unconfirmedRestoreErrors(ctx, cl, q.Topics()) {
		g.warnings = append(g.warnings, err.Error())
	}
	g.warnOfUnknown(q.UnknownFacts)
	return nil
}

func (g *Described) queueSummary() string {
	line := fmt.Sprintf("%s is a queue with %s and a lag of %d", g.Name, text.Count(len(g.Members), "worker"), g.Lag)
	if g.Queue.Dead != nil {
		line += fmt.Sprintf("; %s has %s", g.Queue.DeadLetterTopic, text.Count(*g.Queue.Dead, "dead letter"))
	}
	return line
}

func (g *Described) queueRows() (header []string, rows [][]any) {
	for _, p := range g.Partitions {
		rows = append(rows, []any{
			g.Name, p.Topic, p.Partition, p.Offset, p.EndOffset, p.Lag,
			p.Queue.Ready, p.Queue.Unacknowledged, p.Queue.Waiting,
		})
	}
	return []string{"GROUP", "TOPIC", "PARTITION", "START", "END", "LAG", "READY", "IN FLIGHT", "WAITING"}, rows
}
