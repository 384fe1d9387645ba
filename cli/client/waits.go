package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// errWaits marks an error whose text names the waiting partitions.
var errWaits = errors.New("partitions wait for replicas")

// mayComeFromWait reports whether a partition that waits for replicas can cause an error.
func mayComeFromWait(err error) bool {
	for _, cause := range []error{
		context.DeadlineExceeded, kgo.ErrRecordTimeout, kerr.NotLeaderForPartition, kerr.LeaderNotAvailable,
		kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator,
	} {
		if errors.Is(err, cause) {
			return true
		}
	}
	return errors.As(err, new(*net.OpError)) // a retry has tried the awaited broker as a bootstrap server
}

// describeWaits says which partitions wait for replicas, and what to do. It returns "" if it finds none. No error code
// names such a wait.
func (c *Config) describeWaits() string {
	k, err := kgo.NewClient(c.Options(c.Dial)...) // the other connections may have requests that wait
	if err != nil {
		return ""
	}
	defer k.Close()
	problems := diagnose.Waits(admin.WaitsOfTopics(context.Background(), k).Sorted())
	if len(problems) == 0 {
		return ""
	}
	p := problems[0]
	return fmt.Sprintf("%s: %s %s", p.AffectedText(), p.What, strings.TrimSuffix(p.Do, "."))
}
