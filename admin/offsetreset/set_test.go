package offsetreset

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
)

func TestAwaitKnownPartitions(t *testing.T) {
	for name, tt := range map[string]struct {
		err, want   error
		lasts, took time.Duration
	}{
		"a new partition":     {kerr.UnknownTopicOrPartition, nil, time.Second, time.Second},
		"a deleted partition": {kerr.UnknownTopicOrPartition, kerr.UnknownTopicOrPartition, time.Hour, admin.CreationWait},
		"another error":       {kerr.NonEmptyGroup, kerr.NonEmptyGroup, time.Second, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			err := awaitKnownPartitions(t.Context(), func() error {
				if time.Since(begun) < tt.lasts {
					return explain.For(tt.err, "", "partition 0 of topic jobs")
				}
				return nil
			})
			if took := time.Since(begun); !errors.Is(err, tt.want) || took != tt.took {
				t.Errorf("%s: error %v after %v, want %v after %v", name, err, took, tt.want, tt.took)
			}
		})
	}
}
