package shutdown

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config"
)

func TestLinger(t *testing.T) {
	for name, tt := range map[string]struct {
		leads            bool
		code             int16
		othersStay, took time.Duration
	}{
		"after a hand-over":        {leads: true, othersStay: time.Hour, took: 2 * time.Second},
		"the others stop, too":     {leads: true, othersStay: time.Second, took: time.Second},
		"without leaderships":      {othersStay: time.Hour},
		"after a failed hand-over": {leads: true, code: kerr.NotController.Code, othersStay: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				view := cluster.NewView()
				view.Apply(cluster.Update{ControllerID: 1, Brokers: []cluster.Broker{{ID: 1}, {ID: 2}}})
				time.AfterFunc(tt.othersStay, func() { view.Apply(cluster.Update{ControllerID: 1, Brokers: []cluster.Broker{{ID: 1}}}) })
				leads := tt.leads
				s := Controlled{
					BrokerID: 1, Epoch: func() int64 { return 1 }, View: view, Logger: slog.New(slog.DiscardHandler),
					Settings: config.Shutdown{Controlled: true, Tries: 1, Linger: 2 * time.Second},
					Leads:    func() bool { return leads }, Prepare: func(context.Context) bool { return true },
					Send: func(context.Context, int32, kmsg.Request) (kmsg.Response, error) {
						leads = false
						return &kmsg.ControlledShutdownResponse{ErrorCode: tt.code}, nil
					},
				}
				began := time.Now()
				if err := s.Run(t.Context()); err != nil || time.Since(began) != tt.took {
					t.Errorf("got %v after %v, want nil after %v", err, time.Since(began), tt.took)
				}
			})
		})
	}
}
