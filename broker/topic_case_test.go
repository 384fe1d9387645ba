package broker_test

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

var oneLogDir = map[string]string{"log.dirs": "/a"}

func TestTopicNamesOnAFileSystemThatIgnoresCase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log simulator.Log
		h := simulator.NewHost()
		h.Disk = vfstest.NewMemIgnoringCase()
		h.Logger = slog.New(slog.NewTextHandler(&log, nil))
		defer simulator.Stop(t, h.Start(t, oneLogDir))
		c := h.Client(t, kgo.AllowAutoTopicCreation(), kgo.RecordRetries(3))
		defer c.Close()
		admin := kadm.NewClient(c)

		// The names a.b and A_b differ in more than case, and have different metrics.
		created, err := admin.CreateTopics(t.Context(), 1, 1, nil, "Orders", "orders", "a.b", "A_b")
		if err != nil {
			t.Fatal(err)
		}
		const cause = "The file system of the broker ignores case"
		for name, result := range created {
			isRefused := errors.Is(result.Err, kerr.InvalidTopicException) && strings.Contains(result.ErrMessage, cause)
			if name == "orders" && !isRefused || name != "orders" && result.Err != nil {
				t.Fatalf("%s: error %v, %q; want only orders to be refused", name, result.Err, result.ErrMessage)
			}
		}
		if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "Orders"); !errors.Is(err, kerr.TopicAlreadyExists) {
			t.Errorf("the same name again: error %v, want TopicAlreadyExists", err)
		}

		err = c.ProduceSync(t.Context(), &kgo.Record{Topic: "ORDERS"}).FirstErr()
		if !errors.Is(err, kerr.InvalidTopicException) || !log.Contains(cause) {
			t.Errorf("automatic creation: error %v, want InvalidTopicException and its cause in the log:\n%s", err, log.String())
		}

		simulator.DeleteTopic(t, c, "Orders")
		createAfterDeletion(t, c, "orders")
	})
}

// createAfterDeletion creates a topic as soon as a deletion has freed its name.
func createAfterDeletion(t *testing.T, c *kgo.Client, name string) {
	t.Helper()
	poll.UntilNil(t, "create "+name, func() error {
		_, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, nil, name)
		return err
	})
}

// Two topics have shared one directory. It has the name of the first one, and the id and the records of the second.
func TestDeletionKeepsTheDirectoryOfAnotherTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log simulator.Log
		h := simulator.NewHost()
		h.Logger = slog.New(slog.NewTextHandler(&log, nil))
		b := h.Start(t, oneLogDir)
		c := h.Client(t)
		simulator.CreateTopic(t, c, "Orders", 1, nil)
		simulator.CreateTopic(t, c, "orders", 1, nil)
		simulator.Produce(t, c, "orders", 1, "kept")
		c.Close()
		simulator.Stop(t, b)
		replace := func(dir, by string) {
			if err := errors.Join(h.Disk.RemoveAll(dir), h.Disk.Rename(by, dir)); err != nil {
				t.Fatal(err)
			}
		}
		replace("/a/Orders-0", "/a/orders-0")

		b = h.Start(t, oneLogDir)
		c = h.Client(t)
		simulator.DeleteTopic(t, c, "Orders")
		poll.Until(t, "the refusal of the deletion", func() bool { return log.Contains("request=StopReplica") })
		if !log.Contains("rename the directory to orders-0") {
			t.Errorf("the log has no advice:\n%s", log.String())
		}
		c.Close()
		simulator.Stop(t, b)
		replace("/a/orders-0", "/a/Orders-0")

		defer simulator.Stop(t, h.Start(t, oneLogDir))
		if got := simulator.Consume(t, h, "orders", 0, 1); !slices.Equal(got, []string{"kept"}) {
			t.Errorf("orders has %q", got)
		}
		c = h.Client(t)
		defer c.Close()
		createAfterDeletion(t, c, "Orders")
	})
}
