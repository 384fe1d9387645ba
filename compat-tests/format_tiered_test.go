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
func recordTieredData(t *testing.T, b *harness.Broker) {
	t.Helper()
	createTopic(t, b, "tiered", 1, map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1"})
	for _, end := range []int{formatRecords / 2, formatRecords} {
		produce(t, franz(t, b), "tiered", 1, end-formatRecords/2, end)
		awaitLocalStart(t, b, end)
	}
}

func awaitLocalStart(t *testing.T, b *harness.Broker, offset int) {
	t.Helper()
	runCommands(t, b, fmt.Sprintf(`until gracchus topic describe tiered --json | grep '"localStartOffset": %d,' >/dev/null; do sleep 0.1; done`, offset))
}

func checkTieredData(t *testing.T, b *harness.Broker) {
	t.Helper()
	awaitLocalStart(t, b, formatRecords)
	checkTopic(t, b, "tiered", 1, formatRecords)
}
