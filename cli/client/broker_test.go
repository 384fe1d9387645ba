package client_test

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// startBroker runs a broker with several listeners until the end of the test. Each property is name=value. It
// returns the addresses of the listeners, in their order.
func startBroker(tb testing.TB, properties ...string) []string {
	tb.Helper()
	given := map[string]string{
		"broker.id": "1", "listeners": "PLAINTEXT://127.0.0.1:0", "log.dirs": "/data", "zookeeper.connect": "embedded",
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
		"metrics.listener": "off",
	}
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		given[name] = value
	}
	settings, _, err := config.Parse(given)
	if err != nil {
		tb.Fatal(err)
	}
	var mu sync.Mutex
	var addresses []string
	env := broker.HostEnv(slog.New(slog.DiscardHandler))
	listen := env.Listen
	env.Listen = func(ctx context.Context, address string) (net.Listener, error) {
		l, err := listen(ctx, address)
		if err == nil {
			mu.Lock()
			defer mu.Unlock()
			addresses = append(addresses, l.Addr().String())
		}
		return l, err
	}
	env.FS, env.ListenLocal, env.FileID = vfstest.NewMem(), nil, func(path string) (string, error) { return path, nil }
	store := zkserver.NewMemStore()
	env.OpenZooKeeperStore = func(string) (zkserver.Store, error) { return store, nil }
	b, err := broker.New(settings, env)
	if err != nil {
		tb.Fatal(err)
	}
	if err := b.Start(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := b.Stop(context.Background()); err != nil {
			tb.Error(err)
		}
	})
	mu.Lock()
	defer mu.Unlock()
	return addresses
}
