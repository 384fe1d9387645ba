package diagnose

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestTransactions(t *testing.T) {
	now := time.Now()
	held := []TransactionPartition{{Topic: "orders", Partition: 2, FirstOffset: 7, EndOffset: 9}, {Topic: "idle", FirstOffset: Unknown}}
	for want, txn := range map[string]Transaction{
		"failure hanging-transaction A transaction of producer 4 hangs":                 {State: Hanging, Since: now, Partitions: held},
		`warning long-transaction The transaction of "a" has been open for 30s`:         {ID: "a", State: "Ongoing", Since: now.Add(-LongTransaction), Partitions: held},
		`warning long-transaction The transaction of "a" began 1h0m0s ago`:              {ID: "a", State: "PrepareCommit", Since: now.Add(-time.Hour), Partitions: held},
		"warning long-transaction A transaction of producer 4 is open, its last record": {State: UnknownOwner, Since: now.Add(-time.Hour), Partitions: held},
	} {
		txn.ProducerID = 4
		got := Transactions(now, []Transaction{txn})
		checkLevels(t, got)
		if len(got) != 1 || !strings.HasPrefix(string(got[0].Level)+" "+got[0].Check.String()+" "+got[0].What, want) || !slices.Equal(got[0].Affected, []string{"orders-2"}) {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
	if got := Transactions(now, []Transaction{
		{ID: "young", State: "Ongoing", Since: now.Add(-time.Second), Partitions: held},
		{ID: "without records", State: "Ongoing", Since: now.Add(-time.Hour), Partitions: held[1:]},
	}); len(got) > 0 {
		t.Errorf("harmless transactions: %+v", got)
	}
	many := Transactions(now, slices.Repeat([]Transaction{{State: Hanging, Partitions: held}}, 1000))
	if len(many) != 11 || !strings.HasPrefix(many[10].What, "990 more") || many[10].Level != Failure {
		t.Errorf("%d problems, the last is %+v", len(many), many[len(many)-1])
	}
}
