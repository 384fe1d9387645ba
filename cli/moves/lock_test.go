package moves

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

func TestLockHasItsWholeLifetimeAfterAWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := simulator.Start(t).Client()
		c := Cluster{Client: client, Timeout: time.Minute}
		otherEnds := time.Unix(time.Now().Unix()+2, 0)
		otherLock := fmt.Sprintf("%s%d/other", lockPrefix, otherEnds.Unix())
		if err := c.writeLock(t.Context(), otherLock, nil); err != nil {
			t.Fatal(err)
		}
		var locks []string
		err := c.WithLock(t.Context(), func() (err error) {
			locks, err = c.readLocks(t.Context(), controller{c})
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		own, found := errors.AsType[lockedError](checkLocks(locks, otherLock))
		if !found || own.until.Before(otherEnds.Add(lockLifetime)) {
			t.Errorf("after the wait for %s, the locks are %q", otherLock, locks)
		}
	})
}
