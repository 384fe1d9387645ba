package sizing

import (
	"testing"

	"github.com/gracchus-mq/gracchus/config"
)

func TestCleaner(t *testing.T) {
	const threads, memory = "log.cleaner.threads", "log.cleaner.dedupe.buffer.size"
	for _, c := range []struct {
		m       Host
		given   map[string]string
		threads int
		bytes   int64
	}{
		{smallest, nil, 1, 8 << 20},
		{smallest, map[string]string{memory: "33554432"}, 1, 32 << 20},
		{small, nil, 1, 128 << 20},
		{Of(small.HeapBytes, 64), nil, 1, 128 << 20},
		{large, nil, 8, 6 << 30},
		{large, map[string]string{threads: "1"}, 1, 6 << 30},
		{large, map[string]string{memory: "134217728"}, 1, 128 << 20},
		{small, map[string]string{threads: "3", memory: "8388608"}, 3, 8 << 20},
	} {
		settings, _, err := config.Parse(map[string]string{"zookeeper.connect": "embedded"})
		if err != nil {
			t.Fatal(err)
		}
		if refused := settings.SetBrokerOverrides(c.given); len(refused) > 0 {
			t.Fatal(refused)
		}
		if got := c.m.Cleaner(settings.Broker().Cleaner); got.Threads != c.threads || got.DedupeBytes != c.bytes {
			t.Errorf("%+v with %v: %d threads and %d bytes, want %d and %d", c.m, c.given, got.Threads, got.DedupeBytes, c.threads, c.bytes)
		}
	}
}
