// Package compat tests running brokers from outside, with the clients that people use.
package compat

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

func TestMain(m *testing.M) {
	code := m.Run()
	endIdleTools()
	harness.StopShared()
	os.Exit(code)
}

// The number of partitions and records in each topic that clients write. The programs in
// clients/ have the same numbers.
const (
	partitions = 3
	count      = 120
)

var codecs = []string{"none", "gzip", "snappy", "lz4", "zstd"}

// onTargets runs a test with each broker that COMPAT_TARGETS names. They run in parallel with
// each other and with other tests, because all of them wait most of the time.
func onTargets(t *testing.T, test func(t *testing.T, b *harness.Broker)) {
	t.Helper()
	t.Parallel()
	for _, target := range harness.Targets(t) {
		t.Run(target.Name, func(t *testing.T) {
			t.Parallel()
			test(t, startTarget(t, target, harness.Options{}))
		})
	}
}

func startTarget(t *testing.T, target harness.Target, o harness.Options) *harness.Broker {
	t.Helper()
	if *recordTraffic != "" {
		return startRecorded(t, target, o)
	}
	return target.Start(t, o)
}

func within(t *testing.T, limit time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	t.Cleanup(cancel)
	return ctx
}

// poller waits for up to a minute. Its pauses leave the processors to brokers and clients.
var poller = poll.Every(50 * time.Millisecond)
