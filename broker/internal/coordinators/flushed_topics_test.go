package coordinators

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
)

func TestFlushedTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var read func(context.Context) (bool, error)
		f := NewFlushedTopics(cluster.NewView(), func(ctx context.Context, _ string) (bool, error) { return read(ctx) })
		expect := func(when string, wantFlushed, wantKnown bool) {
			t.Helper()
			if isFlushed, isKnown := f.Cached("t"); isFlushed != wantFlushed || isKnown != wantKnown {
				t.Errorf("%s: flushed %v, known %v", when, isFlushed, isKnown)
			}
		}
		read = func(context.Context) (bool, error) { return false, nil }
		f.Read(t.Context(), "t")
		expect("after a read", false, true)
		f.Forget("t")
		expect("after a change", false, false)

		read = func(context.Context) (bool, error) {
			f.ForgetAll()
			return false, nil
		}
		f.Read(t.Context(), "t")
		expect("after a change during the read", false, false)

		read = func(ctx context.Context) (bool, error) {
			<-ctx.Done()
			return false, ctx.Err()
		}
		f.Read(t.Context(), "t")
		expect("without ZooKeeper", true, true)
		time.Sleep(guessLifetime + time.Second)
		expect("when the guess has expired", false, false)
	})
}
