package client

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
)

// mayComeFromWait reports whether a partition that waits for replicas can cause an error.
func mayComeFromWait(err error) bool {
	for _, cause := range []error{
		context.DeadlineExceeded, kgo.ErrRecordTimeout, kerr.NotLeaderForPartition, kerr.LeaderNotAvailable,
		kerr.CoordinatorNotAvailable, kerr.NotCoordinator,
	} {
		if errors.Is(err, cause) {
			return true
		}
	}
	return false
}

// withWaits adds the partitions that wait for replicas to an error. Clients get no error code that names such a wait.
func (c *Config) withWaits(err error) error {
	k, clientErr := kgo.NewClient(c.Options(c.Dial)...) // the other connections may have requests that wait
	if clientErr != nil {
		return err
	}
	defer k.Close()
	problems := diagnose.Waits(admin.WaitsOfTopics(context.Background(), k).Sorted())
	if len(problems) == 0 {
		return err
	}
	p := problems[0]
	text := fmt.Sprintf("%v; the cause may be %s: %s %s", err, p.AffectedText(), p.What, strings.TrimSuffix(p.Do, "."))
	return &explain.Error{Text: text, Err: err}
}
