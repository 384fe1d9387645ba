package simulator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// Host is a host in memory: a disk, the store of its embedded ZooKeeper, and a network. One
// broker at a time runs on it.
type Host struct {
	*network
	Disk  *vfstest.Mem
	Store *zkserver.MemStore

	OnSync    atomic.Pointer[func(name string)] // is called before each sync of a file
	open      atomic.Int64                      // the number of open files
	MostOpen  atomic.Int64                      // the most files that were open at one time
	BadDisk   atomic.Pointer[string]            // a log directory in which no file can be opened, written or synced
	StoreFull atomic.Bool                       // the embedded ZooKeeper's store has no room
	Logger    *slog.Logger                      // of its brokers; nil for none
	boot      int                               // counts the power failures, so that a broker can tell them from kill -9
}

// HostAddress is where the broker of a host listens, unless its properties say otherwise.
const HostAddress = "127.0.0.1:9092"

// NewHost returns an empty host on a network of its own.
func NewHost() *Host {
	return &Host{Disk: vfstest.NewMem(), Store: zkserver.NewMemStore(), network: &network{listeners: map[string]*inproc.Listener{}}}
}

// Neighbour returns another host on the host's network.
func (h *Host) Neighbour() *Host {
	n := NewHost()
	n.network = h.network
	return n
}

// Env returns the environment of a broker on this host.
func (h *Host) Env() broker.Env {
	return broker.Env{
		FS: watchedDisk{h.Disk, h},
		Listen: func(_ context.Context, address string) (net.Listener, error) {
			return h.Listen(address), nil
		},
		Dial:     h.Dial,
		FileID:   func(path string) (string, error) { return fmt.Sprint(h.boot, path), nil },
		Hostname: func(context.Context) string { return "machine" },
		OpenZooKeeperStore: func(string) (zkserver.Store, error) {
			return fullStore{h.Store, h}, nil
		},
		Logger: cmp.Or(h.Logger, slog.New(slog.DiscardHandler)),
	}
}

// AfterKill returns the host in the state after kill -9 of the broker.
func (h *Host) AfterKill(t *testing.T) *Host {
	t.Helper()
	return h.copy(t, h.Disk.Kill())
}

// AfterPowerLoss returns the host in a possible state after a power failure. The embedded ZooKeeper's
// store loses nothing, because it responds only after a sync.
func (h *Host) AfterPowerLoss(t *testing.T, rng *rand.Rand) *Host {
	t.Helper()
	after := h.copy(t, h.Disk.Crash(rng))
	after.boot++
	return after
}

// ForgetGenerations removes the generation files from a copied disk. These hold a counter by which a starting broker would notice that
// the copy is older than the disk that it last used.
func ForgetGenerations(t testing.TB, disk *vfstest.Mem) {
	t.Helper()
	dirs, err := disk.ReadDir("/")
	for _, dir := range dirs {
		if path := "/" + dir.Name() + "/gracchus-generation"; dir.IsDir() {
			if _, statErr := disk.Stat(path); statErr == nil {
				err = errors.Join(err, disk.Remove(path), disk.SyncDir("/"+dir.Name()))
			}
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (h *Host) copy(t *testing.T, disk *vfstest.Mem) *Host {
	t.Helper()
	after := h.Neighbour()
	after.Disk = disk
	after.boot = h.boot
	ForgetGenerations(t, disk)
	var entries []zkserver.Change
	if err := h.Store.Load(func(e zkserver.Entry) error {
		e.Value = slices.Clone(e.Value)
		entries = append(entries, e)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if err := after.Store.Commit(entries); err != nil {
		t.Fatal(err)
	}
	return after
}

// Start runs a broker with these properties and the usual ones.
func (h *Host) Start(t testing.TB, properties map[string]string) *Broker {
	t.Helper()
	b := h.Build(t, properties)
	if err := b.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return b
}

// Build is like Start, but does not start the broker.
func (h *Host) Build(t testing.TB, properties map[string]string) *Broker {
	t.Helper()
	usual := map[string]string{
		"broker.id":         "1",
		"listeners":         "PLAINTEXT://" + HostAddress,
		"log.dirs":          "/a,/b",
		"zookeeper.connect": "embedded",
		"metrics.listener":  "off",
	}
	return NewBroker(t, h.Env(), usual, properties)
}
