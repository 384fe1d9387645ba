package cluster

import (
	"bytes"
	"crypto/rand"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// The command that follows a move fails soon if something else ends the move.
func TestMoveDiskEndsEarly(t *testing.T) {
	t.Parallel()
	dirs := []string{t.TempDir(), t.TempDir()}
	c := harness.StartCluster(t, harness.ClusterOptions{Brokers: 1, Embedded: true, Session: time.Minute, Dirs: func(int) []string { return dirs }})
	o, cl := &operator{t: t, cluster: c}, client(t, c.Addrs())
	create(t, cl, "orders", 1, 1, nil)
	value := make([]byte, 100<<10) // a throttled move copies one such batch, and then waits
	_, _ = rand.Read(value)        // never fails
	for range 20 {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	const move = "topic move-disk orders --broker 1 --execute --timeout 10m --to "
	o.run(move + dirs[0])
	o.run("config alter broker 1 --add-config replica.alter.log.dirs.io.max.bytes.per.second=1")
	for _, end := range []struct{ command, want string }{{move + dirs[0], "was cancelled"}, {"topic delete orders --yes", "no replica of orders-0"}} {
		var stderr bytes.Buffer
		following := o.command(move + dirs[1])
		following.Stderr = &stderr
		if err := following.Start(); err != nil {
			t.Fatal(err)
		}
		limit := time.AfterFunc(time.Minute, func() { _ = following.Process.Kill() })
		upTo(time.Minute).Until(t, "the future log exists", func() bool {
			futures, _ := filepath.Glob(filepath.Join(dirs[1], "*-future"))
			return len(futures) > 0
		})
		o.run(end.command)
		if err := following.Wait(); !limit.Stop() || err == nil || !strings.Contains(stderr.String(), end.want) {
			t.Errorf("after %q, the command ends with %v and says %q; want an error with %q", end.command, err, &stderr, end.want)
		}
	}
}
