package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

func TestRestoreFromBucketAfterALostLog(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for uploads")
	}
	bucket := folderBucket{t, t.TempDir()}
	b := bucket.newBroker(nil)
	b.start()
	succeedLine(t, "", "topic create t -p 1 --config remote.storage.enable=true,retention.ms=-1")
	bucket.produce("t", "old", 0)
	b.stop()
	b.must(os.RemoveAll(filepath.Join(b.logs, "t-0")))
	b.fromBucket(0, "", "Start the brokers")

	object := bucket.files("t-*/0/*.log")[0]
	b.must(os.Rename(object, b.file+".object"))
	b.start()
	var doctor result
	poll.Until(t, "the doctor's finding", func() bool {
		doctor = run(t, "", "doctor")
		return strings.Contains(doctor.out, "lost logs")
	})
	if wantParts(t, doctor.out, "Producers and consumers wait", "--partial"); doctor.code == 0 {
		t.Error("doctor succeeds")
	}
	b.stop()

	// The partition begins again, and the bucket gets a second history.
	b.must(os.Remove(filepath.Join(b.logs, "t-0", "gracchus-end-unknown")))
	b.start()
	bucket.produce("t", "new", 0)
	b.must(os.Rename(b.file+".object", object)) // not earlier, or the leader would continue after it
	poll.Until(t, "the second upload", func() bool { return len(bucket.files("t-*/0/*.rsm-manifest")) == 2 })
	b.stop()
	b = bucket.newBroker(nil)
	b.fromBucket(exit.Failed, "--yes", "earlier history", "--partial")
	b.fromBucket(0, "--yes --partial")
}
