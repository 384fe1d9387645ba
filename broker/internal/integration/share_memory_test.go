package integration

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/brokertest"
)

func TestPropertyLimitsTheMemoryOfShareSessions(t *testing.T) {
	for bytes, want := range map[string]error{"0": nil, "1": kerr.ShareSessionLimitReached} {
		c := brokertest.Start(t, brokertest.Property("gracchus.share.memory.bytes", bytes))
		cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addr))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		req := &kmsg.ShareFetchRequest{GroupID: new("workers"), MemberID: new("AAAAAAAAAAAAAAAAAAAAAQ"), MaxBytes: 1000, MaxRecords: 1, BatchSize: 1}
		resp, err := req.RequestWith(t.Context(), cl.SeedBrokers()[0])
		if err != nil || kerr.ErrorForCode(resp.ErrorCode) != want {
			t.Errorf("with %s bytes: got %+v, %v; want %v", bytes, resp, err, want)
		}
	}
}
