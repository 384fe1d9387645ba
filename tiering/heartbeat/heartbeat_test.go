package heartbeat

import (
	"context"
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
)

const version1 = `{"version":1,"cluster":"abc","broker":7,"intervalMs":30000,"timestampMs":946685100000,"stopped":true,"partitions":{"6fhWxVBvQX214Sl6k9WQWg":3}}`

// lateBucket does not respond before a certain time.
type lateBucket struct {
	bucket.Bucket
	from time.Time
	key  string
	data []byte
}

func (b *lateBucket) String() string { return "s3://late" }

func (b *lateBucket) Put(ctx context.Context, key string, body io.Reader, _ int64) (err error) {
	if time.Now().Before(b.from) {
		<-ctx.Done()
		return ctx.Err()
	}
	b.key = key
	b.data, err = io.ReadAll(body)
	return err
}

func TestWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		b := &lateBucket{from: time.Now().Add(3 * time.Minute)}
		w := NewWriter(Config{Bucket: b, KeyPrefix: "p/", Cluster: "abc", Broker: 7, Interval: time.Hour,
			Topics: func() map[string]int32 { return decode([]byte(version1)).Partitions }, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		w.Start()
		time.Sleep(5 * time.Minute)
		if err := w.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		if b.key != "p/gracchus-brokers/abc/7.json" || string(b.data) != version1 {
			t.Errorf("%s has %s", b.key, b.data)
		}
		if strings.Count(log.String(), "cannot write") != 1 || strings.Count(log.String(), "accepts writes again") != 1 {
			t.Errorf("the log has:\n%s", &log)
		}
	})
}

func FuzzDecode(f *testing.F) {
	recorded, err := os.ReadFile("testdata/version-1.json") // a Writer wrote it at its stop
	if err != nil || !decode(recorded).Stopped {
		f.Fatalf("cannot read the recorded heartbeat %q: %v", recorded, err)
	}
	f.Add(recorded)
	f.Add([]byte(`{"version":2,"stopped":true}`))
	f.Add([]byte(`{"version":1,"intervalMs":9223372036854775807}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		b := decode(data)
		if b.Stopped && b.Version != version || b.Silence() < 3*minInterval || b.Silence() > 3*maxInterval {
			t.Errorf("%+v needs %v of silence", b, b.Silence())
		}
	})
}
