package controller

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
)

func TestRemovalsFromISRAreLogged(t *testing.T) {
	var out bytes.Buffer
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, nil)
		defer tc.close()
		tc.logger = slog.New(slog.NewTextHandler(&out, nil))
		tc.startController()
		tc.brokerUp(2)
		synctest.Wait()
		tc.must(tc.createTopic("t", [][]int32{{1, 2}, {1, 2}, {1, 2}}, nil))
		synctest.Wait()
		tc.brokerDown(2)
		synctest.Wait()
	})
	const want = `level=INFO msg="replicas have left the ISR" broker=2 reason="the broker is offline" partitions=3 first=t-0`
	if strings.Count(out.String(), "left the ISR") != 1 || !strings.Contains(out.String(), want) {
		t.Errorf("the log should have one line with %s:\n%s", want, &out)
	}
}
