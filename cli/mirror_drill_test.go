package cli

import (
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

func TestMirrorDrill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		runOnSites(t, []siteStep{
			{"old", "produce orders", 0, ""},
			{"new", "mirror drill begin old", exit.NotFound, "does not exist"},
			{"new", "mirror create old --topics .*", 0, "copies 2 topics"},
			{"new", "mirror drill end old", 0, "no drill is under way"},
			{"new", "mirror drill begin old --topics order", exit.NotFound, "no topic of mirror old matches order"},
			{"new", "mirror drill begin old --topics orders", 0, "began a drill of 1 topic"},
			{"new", "produce audit", exit.Failed, "may follow another cluster"},
			{"new", "mirror drill begin old", 0, "began a drill of 2 topics"},
			{"new", "produce orders", 0, ""},
			{"new", "mirror describe old", 0, "a drill is under way"},
			{"new", "mirror promote old", exit.Failed, "gracchus mirror drill end old"},
			{"new", "mirror failover old --yes", exit.Failed, "--keep-drill-records"},
			{"new", "mirror follow old --discard --yes", exit.Failed, "a drill is under way"},
			{"new", "mirror delete old", exit.Failed, "still has topics"},
			{"new", "mirror drill end old", exit.Failed, "The drill has written 1 offset"},
			{"new", "mirror drill end old --yes", 0, "discarded 1 offset in 1 partition"},
			{"new", "produce orders", exit.Failed, "may follow another cluster"},

			// A fail-over undoes a drill whose end was interrupted, and keeps one only on request.
			{"new", "mirror drill begin old", 0, ""},
			{"new", "produce orders", 0, ""},
			{"new", "produce audit", 0, ""},
			{"new", "config alter topic audit --add-config gracchus.mirror.state=drill-ending", 0, ""},
			{"new", "mirror drill begin old", exit.Failed, "has not ended"},
			{"new", "mirror failover old --topics audit --yes", 0, "promoted 1 topic"},
			{"new", "mirror failover old --topics orders --keep-drill-records --yes", 0, "promoted 1 topic"},
			{"new", "mirror drill end old --yes", exit.Failed, "these topics are promoted"},
			{"new", "mirror follow old --topics audit --yes", 0, "copies 1 topic"},
			{"new", "mirror follow old --topics orders --yes", exit.Failed, "only this cluster has the offsets 1 to 1"},
		})
	})
}
