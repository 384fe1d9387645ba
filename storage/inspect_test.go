package storage

import (
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func TestInspect(t *testing.T) {
	mem := vfstest.NewMem()
	id := protocol.NewTopicID()
	write := func(name, content string) {
		t.Helper()
		if err := mem.MkdirAll(name[:strings.LastIndex(name, "/")], 0o755); err != nil {
			t.Fatal(err)
		}
		if err := vfs.WriteFile(mem, name, []byte(content), false); err != nil {
			t.Fatal(err)
		}
	}
	write("/logs/meta.properties", "version=0\nbroker.id=3\ncluster.id=abc\n")
	write("/logs/orders-0/partition.metadata", "version: 0\ntopic_id: "+id.String())
	write("/logs/orders-0/leader-epoch-checkpoint", "0\n2\n0 0\n17 5\n")
	write("/logs/orders-0/00000000000000000005.log", "") // retention has deleted its records
	write("/logs/orders-1/00000000000000000000.log", "")
	write("/logs/orders-1/partition.metadata", "\x00\x00") // after a power failure
	write("/logs/orders-2/00000000000000000000.log", "")   // its records are only in the journal
	write("/logs/orders-2/gracchus-journal-0123456789abcdef", "")
	write("/logs/gone-0.0123456789abcdef0123456789abcdef-delete/partition.metadata", "")
	write("/logs/lost+found/x", "")
	found, err := Inspect(mem, "/logs")
	if err != nil {
		t.Fatal(err)
	}
	want := []InspectedPartition{
		{TopicPartition: protocol.TopicPartition{Topic: "orders"}, ID: id, Epoch: 17},
		{TopicPartition: protocol.TopicPartition{Topic: "orders", Partition: 1}, Epoch: -1, Empty: true},
		{TopicPartition: protocol.TopicPartition{Topic: "orders", Partition: 2}, Epoch: -1},
	}
	if found.BrokerID != 3 || found.ClusterID != "abc" || !slices.Equal(found.Partitions, want) || len(found.Ignored) != 2 {
		t.Errorf("found %+v, want %+v", found, want)
	}
	lock, err := mem.Lock("/logs/.lock")
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if _, err := Inspect(mem, "/logs"); err == nil || !strings.Contains(err.Error(), "stop it first") {
		t.Errorf("while a broker runs: %v", err)
	}
}
