package machine

import (
	"fmt"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// BenchmarkPassOn passes on batches of 100 records. The time includes that of the test's log and target.
func BenchmarkPassOn(b *testing.B) {
	for name, headers := range map[string][]string{"plain": nil, "timers": {"relay.delay.ms=1"}} {
		b.Run(name, func(b *testing.B) {
			w := newWorld(b)
			messages := make([]msg, 100)
			for i := range messages {
				messages[i] = plain(fmt.Sprint(i), "value", headers...)
			}
			b.ReportAllocs()
			for b.Loop() {
				w.append(w.batch(record.NewBuilder(), messages...))
				w.pass(2)
				w.topics["out"].forwarded = w.topics["out"].forwarded[:0]
			}
		})
	}
}
