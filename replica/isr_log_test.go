package replica

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

func TestISRChangesAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		w, code := newWorld(t), kerr.IneligibleReplica.Code
		w.asks(&fakeController{answer: func(_ context.Context, _ int, req *kmsg.AlterPartitionRequest) (*kmsg.AlterPartitionResponse, error) {
			return respondWith(req, code), nil
		}})
		log := &w.replicas.shared.isrLog
		log.logger = slog.New(slog.NewTextHandler(&out, nil))
		p := w.leads(t0, 4, 1, 2)
		change := func(isr ...int32) {
			propose(p, isr...)
			synctest.Wait()
		}
		if change(1); out.Len() > 0 {
			t.Errorf("a refused proposal is logged: %s", &out)
		}
		code = 0
		for range loglimit.Lines {
			change(1)
			change(1, 2)
		}
		log.flush()
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		if len(lines) != loglimit.Lines+1 {
			t.Fatalf("%d lines, want %d:\n%s", len(lines), loglimit.Lines+1, &out)
		}
		for i, want := range map[int]string{
			0:              `level=INFO msg="a replica has left the ISR because it lags" partition=t-0 broker=2 isr=[1]`,
			1:              `level=INFO msg="a replica has joined the ISR" partition=t-0 broker=2 isr="[1 2]"`,
			loglimit.Lines: `msg="further replicas have left or joined ISRs" count=50`,
		} {
			if !strings.Contains(lines[i], want) {
				t.Errorf("line %d is %s, want %s", i, lines[i], want)
			}
		}
	})
}
