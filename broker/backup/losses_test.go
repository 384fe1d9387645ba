package backup

import (
	"log/slog"
	"testing"

	"github.com/gracchus-mq/gracchus/cluster/losses"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

func TestBackupHasTheReportsOfLosses(t *testing.T) {
	from, to := connect(t, nil), connect(t, nil)
	kafkaCluster(t, from)
	logger := slog.New(slog.DiscardHandler)
	if err := losses.New(zkmeta.New(from), logger).Record(t.Context(), []replicastatus.Loss{{Topic: "t", From: 60}}); err != nil {
		t.Fatal(err)
	}
	s := take(t, from)
	existing, err := Survey(t.Context(), to)
	if err == nil {
		err = Restore(t.Context(), to, s.snapshot(t), existing)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got, err := losses.New(zkmeta.New(to), logger).List(t.Context()); err != nil || len(got) != 1 || got[0].From != 60 {
		t.Errorf("the restored reports are %+v, %v", got, err)
	}
}
