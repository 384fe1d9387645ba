package commitlog

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func TestHugeGapIsRefused(t *testing.T) {
	l := mustOpen(t, testOptions(vfstest.NewMem()))
	if err := l.AppendGap(record.MaxGapOffsets+1, 0); !errors.Is(err, kerr.KafkaStorageError) || l.EndOffset() != 0 {
		t.Fatalf("the error is %v, and the log ends at %d", err, l.EndOffset())
	}
	must(t, l.AppendGap(100, 0))
}
