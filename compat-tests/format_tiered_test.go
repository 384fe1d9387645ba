package compat

import (
	"fmt"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// This file has what data format 6 adds: a tiered topic whose records are only in the remote store.

// tieredFormatProperties also keep all records for ever, because retention runs at once.
func tieredFormatProperties(store string) []string {
	return []string{
		"gracchus.remote.url=file://" + store, "gracchus.remote.upload.ms=1000", "rlmm.config.remote.log.metadata.topic.num.partitions=2",
		"log.retention.ms=-1", "log.retention.check.interval.ms=200", "log.initial.task.delay.ms=200",
	}
}

// recordTieredData writes two remote segments.
func recordTieredData(t *testing.T, b *harness.Broker, topic string) {
	t.Helper()
	createTopic(t, b, topic, 1, map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1"})
	for _, end := range []int{formatRecords / 2, formatRecords} {
		produce(t, franz(t, b), topic, 1, end-formatRecords/2, end)
		awaitLocalStart(t, b, topic, end)
	}
}

// awaitLocalStart waits until no record below offset is local. A gap that follows them can be uploaded too.
func awaitLocalStart(t *testing.T, b *harness.Broker, topic string, offset int) {
	t.Helper()
	hasPassed := fmt.Sprintf(`awk '/"localStartOffset":/ && $2 + 0 >= %d { found = 1 } END { exit !found }'`, offset)
	runCommands(t, b, fmt.Sprintf(`until gracchus topic describe %s --json | %s; do sleep 0.1; done`, topic, hasPassed))
}

func checkTieredData(t *testing.T, b *harness.Broker, topic string) {
	t.Helper()
	awaitLocalStart(t, b, topic, formatRecords)
	checkTopic(t, b, topic, 1, formatRecords)
}
