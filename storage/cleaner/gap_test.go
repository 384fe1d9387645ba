package cleaner

import (
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func TestOnlyTheTransactionLogKeepsItsGaps(t *testing.T) {
	for topic, want := range map[string]int{protocol.TransactionStateTopic: 1, "orders": 0} {
		log := openLog(t, vfstest.NewMem(), topic, compacted(nil))
		put(t, log, one(t, "a", "1"))
		if err := log.AppendGap(100, 0); err != nil {
			t.Fatal(err)
		}
		put(t, log, one(t, "a", "2"))
		fill(t, log)
		compactOnce(t, newCleaner(Config{}, nil, log))
		batches, _, err := readAll(log)
		if err != nil {
			t.Fatal(err)
		}
		gaps := 0
		for _, b := range batches {
			if b.IsGap() {
				gaps++
			}
		}
		if gaps != want {
			t.Errorf("%s has %d gaps, want %d", topic, gaps, want)
		}
	}
}
