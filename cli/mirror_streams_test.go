package cli

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/admintest"
)

// The commands warn before an application would lose its state. Package mirror/integration tests the rules.
func TestMirrorStreamsWarnings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useMirrorSource(t).start(newSite)
		client, err := newClient(kgo.SeedBrokers(oldSite))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		member := &admintest.StreamsMember{Group: "app", ID: "member", ProcessID: "process", Topology: admintest.CountingTopology("app", "orders")}
		if err := member.Heartbeat(t.Context(), client); err != nil {
			t.Fatal(err)
		}
		if err := member.Leave(t.Context(), client); err != nil {
			t.Fatal(err)
		}
		if err := kadm.NewClient(client).CommitAllOffsets(t.Context(), "app", kadm.OffsetsList{{Topic: "orders", LeaderEpoch: -1}}.Offsets()); err != nil {
			t.Fatal(err)
		}

		const leftOut = "group app: the mirror leaves out its internal topics app-changelog, app-repartition"
		wantParts(t, succeedLine(t, "", "mirror create old --topics orders").err, leftOut)
		wantParts(t, succeedLine(t, "", "mirror describe").err, leftOut)
		wantParts(t, succeedLine(t, "", "mirror describe --json").out, `"topicsLeftOut": [`, `"app-changelog",`)
		wantParts(t, run(t, "", "doctor").out, leftOut)
		wantParts(t, run(t, "", "mirror", "failover", "old").err, leftOut, "Add --yes")

		succeedLine(t, "", "mirror create old --topics orders|app-.* --yes")
		wantParts(t, succeedLine(t, "", "mirror drill begin old --topics orders").err, "the application cannot run here yet")
		succeedLine(t, "", "mirror drill begin old")
		wantParts(t, succeedLine(t, "", "mirror drill end old --yes").err, "delete their state.dir: app")
	})
}
