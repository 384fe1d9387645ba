package cli

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

// siteStep is a command in the cluster "old" or "new", its exit code, and a part of its output.
type siteStep struct {
	site, line string
	code       int
	want       string
}

// runOnSites runs commands in two clusters that can reach each other. The old one has the topics orders and audit.
func runOnSites(t *testing.T, steps []siteStep) *sites {
	s := useMirrorSource(t)
	s.start(newSite)
	s.writeSource("new", "bootstrap.servers="+newSite)
	s.run(steps)
	return s
}

// run runs further commands. SOURCES in a command is the folder with the files of the sources.
func (s *sites) run(steps []siteStep) {
	t := s.t
	addresses := map[string]string{"old": oldSite, "new": newSite}
	for _, step := range steps {
		line := strings.ReplaceAll(step.line, "SOURCES", s.dir) + " -b " + addresses[step.site]
		if got := run(t, "a\n", strings.Fields(line)...); got.code != step.code || !strings.Contains(got.out+got.err, step.want) {
			t.Errorf("%s: %s: got %+v, want %d and %q", step.site, step.line, got, step.code, step.want)
		}
	}
}

func TestMirrorWayBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		runOnSites(t, []siteStep{
			{"old", "produce orders", 0, ""},
			{"new", "mirror create old --topics .*", 0, "copies 2 topics"},
			{"new", "mirror promote old --fence=", exit.Usage, "needs a file"},
			{"new", "mirror promote old --fence missing", exit.Usage, "missing"},
			{"new", "mirror promote old --fence SOURCES/new.properties", exit.Failed, "but the source is"},
			{"new", "mirror promote old --topics audit --still 0s --fence " + writeClientFile(t, "client.id=admin"), 0, "fenced 1 topic at the source: audit"},
			{"old", "produce audit", exit.Failed, "fenced"},
			{"new", "mirror failover old --topics orders --yes", 0, ""},
			{"old", "produce orders", 0, ""},
			{"old", "mirror follow new", exit.NotFound, "does not exist"},
			{"old", "mirror create new --topics .*", 0, "run gracchus mirror follow new"},
			{"old", "mirror follow new --topics order", exit.NotFound, "no topic matches"},
			{"old", "mirror follow new", exit.Failed, "Add --yes"},
			{"old", "mirror follow new --yes", exit.Failed, "orders-0: only this cluster has the offsets 1 to 1"},
			{"old", "mirror follow new --discard", exit.Failed, "--discard --yes"},
			{"old", "mirror follow new --discard --yes", 0, "discarded 1 offset in 1 partition"},
			{"old", "mirror follow new", 0, "copies 2 topics"},
			{"old", "mirror promote new --topics orders --still 0s", 0, ""},
			{"old", "mirror follow new --discard --yes", exit.Usage, "only some topics of mirror new are promoted"},
			{"new", "config alter topic orders --add-config gracchus.mirror.state=fenced", 0, ""},
			{"new", "mirror failover old --topics orders --yes", exit.Failed, "are fenced, and stay so"},
			{"new", "mirror delete old", 0, ""},
			{"new", "produce orders", exit.Failed, "fenced"},
			{"new", "config alter topic orders --delete-config gracchus.mirror.state", 0, ""},
		})
	})
}

func TestMirrorFollowsWithoutDiscardingAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runOnSites(t, []siteStep{
			{"old", "produce orders", 0, ""},
			{"new", "mirror create old --topics .*", 0, "copies 2 topics"},
			{"new", "consume orders --from-beginning --max-messages 1", 0, "a"},
			{"new", "mirror failover old --yes", 0, ""},
			{"new", "produce orders", 0, ""},
		})
		for _, log := range s.brokers[oldSite].Parts().Store.Logs() {
			if log.Partition().Topic != "orders" && log.Partition().Topic != "audit" {
				continue
			}
			epoch, _ := log.Metadata.LatestEpoch()
			if err := log.AppendGap(100_000, epoch); err != nil {
				t.Fatal(err)
			}
			log.AdvanceHighWatermark(log.EndOffset())
		}
		s.run([]siteStep{
			{"old", "produce audit", 0, ""},
			{"old", "mirror create new --topics .*", 0, "run gracchus mirror follow new"},
			{"old", "mirror follow new --yes", exit.Failed, "removed the gap of 1 partition"},
			{"old", "mirror follow new --yes", exit.Failed, "audit-0: only this cluster has the offsets 0 to 100000"},
			{"old", "mirror follow new --topics orders", 0, "copies"},
			{"old", "mirror follow new --discard --yes", 0, "discarded 1 offset in 1 partition"},
		})
	})
}
