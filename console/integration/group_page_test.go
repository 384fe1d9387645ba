package integration

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestLagOfPartitionsWithoutACommit(t *testing.T) {
	c := startCluster(t)
	ctx := t.Context()
	if _, err := c.admin.CreateTopics(ctx, 4, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	producer, err := c.connect(ctx, "", "", kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	var records []*kgo.Record
	for partition, n := range []int{5, 800, 9} { // partition 3 never gets a record
		for range n {
			records = append(records, &kgo.Record{Topic: "orders", Partition: int32(partition), Value: []byte("v")})
		}
	}
	if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	offsets := func(at ...int64) (all kadm.Offsets) {
		for partition, offset := range at {
			all.AddOffset("orders", int32(partition), offset, -1)
		}
		return all
	}
	if deleted, err := c.admin.DeleteRecords(ctx, offsets(0, 23, 9)); err != nil || deleted.Error() != nil {
		t.Fatal(err, deleted.Error())
	}
	for group, committed := range map[string]kadm.Offsets{"partial": offsets(5), "whole": offsets(5, 800)} {
		if err := c.admin.CommitAllOffsets(ctx, group, committed); err != nil {
			t.Fatal(err)
		}
	}

	c.wants("/group?id=partial", "Lag ≥ 0", "The lag leaves out 777 records in 1 partition of topic orders, where the group has committed no offset.")
	c.wants("/groups", "partial No members classic – 0 ≥ 0", "whole No members classic – 0 0")
	c.wants("/topic?name=orders", "partial No members 0 ≥ 0", "whole No members 0 0")
	if err := c.admin.CommitAllOffsets(ctx, "overtaken", offsets(5, 3)); err != nil {
		t.Fatal(err)
	}
	c.wants("/group?id=overtaken", "Group overtaken has lost up to 20 unread records of topic orders")
	if page := text(c.get("/group?id=whole", http.StatusOK)); !strings.Contains(page, "Lag 0") || strings.Contains(page, "leaves out") {
		t.Errorf("the partitions without a commit are empty, but the page says: %s", page)
	}
}
