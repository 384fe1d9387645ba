package integration

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

func TestPropertyLimitsTheMemoryOfShareSessions(t *testing.T) {
	for bytes, want := range map[string]error{"0": nil, "1": kerr.ShareSessionLimitReached} {
		synctest.Test(t, func(t *testing.T) {
			c := simulator.Start(t, simulator.Property("gracchus.share.memory.bytes", bytes))
			cl := c.Client()
			req := &kmsg.ShareFetchRequest{GroupID: new("workers"), MemberID: new("AAAAAAAAAAAAAAAAAAAAAQ"), MaxBytes: 1000, MaxRecords: 1, BatchSize: 1}
			resp, err := req.RequestWith(t.Context(), cl.SeedBrokers()[0])
			if err != nil || kerr.ErrorForCode(resp.ErrorCode) != want {
				t.Errorf("with %s bytes: got %+v, %v; want %v", bytes, resp, err, want)
			}
		})
	}
}
