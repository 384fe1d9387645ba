package blackout

import (
	"context"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// readReports reads the reports about losses from ZooKeeper.
func readReports(b *simulator.Broker) (reports, error) {
	losses, err := b.Parts().Losses.List(context.Background())
	r := reports{reportedIDs: map[string]bool{}}
	for _, l := range losses {
		tp := protocol.TopicPartition{Topic: l.Topic, Partition: l.Partition}
		switch l.Kind {
		case replicastatus.LostRecords:
			r.losses = append(r.losses, span{tp, l.From, l.To})
			if l.Certain() {
				r.certain = append(r.certain, span{tp, l.From, l.Committed})
			}
		case replicastatus.LostTransactionPart:
			r.reportedIDs[l.TransactionalID] = true
		}
	}
	return r, err
}
