package relay_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
)

func TestRefusedDedupIDs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, nil)
		for id, want := range map[string]string{
			"a":                      "relay.dedup.id needs the topic setting gracchus.relay.dedup.window.ms",
			"":                       "relay.dedup.id must have 1 to 255 bytes, not 0",
			strings.Repeat("x", 256): "relay.dedup.id must have 1 to 255 bytes, not 256",
		} {
			p := c.produceBatch(record.NewBuilder(), message("m", "relay.dedup.id="+id))
			if p.ErrorCode != kerr.InvalidRecord.Code || len(p.ErrorRecords) != 1 || !strings.Contains(*p.ErrorRecords[0].ErrorMessage, want) {
				t.Errorf("the id %q gets %+v", id, p)
			}
		}
		for _, window := range []string{"-1", "10m", "9223372036854775807"} {
			results, err := c.admin.AlterTopicConfigs(c.ctx, []kadm.AlterConfig{{Name: relayconfig.DedupWindowMS, Value: &window}}, "in")
			c.must(err)
			c.expect(outcome{results[0].Err, results[0].ErrMessage}, kerr.InvalidConfig, "gracchus.relay.dedup.window.ms must be a number from 0 to")
		}
	})
}

func TestIDsFillTheMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, []simulator.Option{simulator.Property("gracchus.relay.memory.bytes", "150")}, ".dedup.window.ms=3600000")
		c.awaitPending(0)
		for _, id := range []string{"a", "a", "b"} {
			c.produce(message(id, "relay.dedup.id="+id))
			c.awaitPending(0)
		}
		p := c.produceBatch(record.NewBuilder(), message("refused", "relay.dedup.id=c"))
		if p.ErrorCode != kerr.PolicyViolation.Code || !strings.Contains(*p.ErrorMessage, "gracchus.relay.memory.bytes") {
			t.Fatalf("a third id gets %+v", p)
		}
		if p := c.awaitPending(0); !p.MemoryFull || p.DedupIDs != 2 || p.Duplicates != 1 {
			t.Errorf("the report is %+v", p)
		}
		c.expect(c.expand(2), kerr.PolicyViolation, "remembers ids against duplicates (2)")

		c.alter("in", ".dedup.window.ms=1")
		c.awaitStatus(func(p relaystatus.Partition) bool { return p.DedupIDs == 0 })
		c.produce(message("c", "relay.dedup.id=c"))
		c.want("out", "a", "b", "c")
	})
}
