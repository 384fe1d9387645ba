package topic

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
)

func TestSkippedWaits(t *testing.T) {
	waits := admin.Waits{{Topic: "t"}: {Topic: "t"}}
	for _, c := range []struct {
		results kadm.ElectLeadersResults
		skipped bool
	}{
		{nil, true}, // a request for all topics
		{kadm.ElectLeadersResults{"t": {0: {Err: kerr.ElectionNotNeeded}}}, true},
		{kadm.ElectLeadersResults{"t": {0: {}}}, false},
	} {
		errs := skippedWaits(waits, c.results)
		if (len(errs) > 0) != c.skipped || c.skipped && !strings.Contains(errs[0].Error(), "unclean.leader.election.enable=true") {
			t.Errorf("%v gives %v", c.results, errs)
		}
	}
}
