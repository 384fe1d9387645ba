package zkmeta

import (
	"testing"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

func TestLastAdmission(t *testing.T) {
	f := newFixture(t)
	want := func(broker int32, want int64, why string) {
		t.Helper()
		if got, err := f.c.Cluster.LastAdmission(f.ctx, broker); got != want || err != nil {
			t.Errorf("%s: got %d and error %v, want %d", why, got, err, want)
		}
	}
	want(1, 0, "no znode")
	data := []byte(`{"version":1,"controller_epoch":1,"since":1,"brokers":{"1":1,"2":9000000000000000000}}`)
	_, err := f.c.tree.doOne(f.ctx, session.Create(AdmissionsPath, data, session.Persistent))
	f.ok(err)
	want(1, 1, "a stored registration")
	want(2, 0, "an epoch of another ZooKeeper")
	want(3, 0, "an unknown broker")
}
