package integration

import (
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

func TestSameTransaction(t *testing.T) {
	hanging := func(first, end int64) diagnose.Transaction {
		return diagnose.Transaction{ProducerID: 7, Coordinator: -1, Partitions: []diagnose.TransactionPartition{{Topic: "orders", FirstOffset: first, EndOffset: end}}}
	}
	// Other producers go on writing behind a transaction that hangs.
	expect(t, "true false", admin.SameTransaction(hanging(1, 5), hanging(1, 9)), admin.SameTransaction(hanging(1, 5), hanging(3, 5)))
	begun := func(second int64) diagnose.Transaction {
		return diagnose.Transaction{ProducerID: 7, Since: time.Unix(second, 0)}
	}
	expect(t, "true false", admin.SameTransaction(begun(1), begun(1)), admin.SameTransaction(begun(1), begun(2)))
}
