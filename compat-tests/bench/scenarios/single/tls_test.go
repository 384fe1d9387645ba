package single

import (
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/benchtest"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/floor"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

func TestMain(m *testing.M) { benchtest.Main(m) }

// The floor answers new TLS clients.
func TestFloorGreets(t *testing.T) {
	f, err := floor.Start(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer f.Stop()
	certificates := workload.NewCertificates(t)
	for _, key := range tlsKeys {
		addr, err := f.Greet(certificates.Stores[key])
		if err != nil {
			t.Fatal(err)
		}
		open, _, err := connectAtRate(addr, certificates, 5)
		if err != nil {
			t.Errorf("%s: %v", key, err)
		}
		wire.HangUp(open)
	}
}
