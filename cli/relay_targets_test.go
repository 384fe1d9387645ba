package cli

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
)

func succeedLine(t *testing.T, input, line string) result {
	t.Helper()
	return succeed(t, input, strings.Fields(line)...)
}

func TestNewTargetsAreAsStrongAsTheRelayTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useCluster(t, simulator.Brokers(2), simulator.Property("default.replication.factor", "1"))
		succeedLine(t, "", "topic create old")
		const create = "relay create in --route out=# --route old=x --checks --config max.message.bytes=5000000 --config min.insync.replicas=2 --config flush.messages=1"
		const weak = "Topic old is weaker than relay topic in, so it may refuse or lose copies: it has replication factor 1 instead of 2, max.message.bytes=1048588 instead of 5000000"
		got := succeedLine(t, "", create+" -r 2")
		wantParts(t, got.err, weak)
		if n := strings.Count(got.err, "warning:"); n != 1 {
			t.Errorf("%d warnings: %s", n, got.err)
		}
		wantParts(t, succeedLine(t, "", "relay route add in added=#").out, "created topic added with 1 partition and 2 replicas")
		succeedLine(t, "", "topic delete in.failed")
		awaitFreeName(t, "in.failed")
		awaitRelay(t, "in", func(r diagnose.RelayTopic, _ relaystatus.Partition) bool { return r.IsMissing("in.failed") })
		wantParts(t, succeedLine(t, "", "relay create in").out, "created topic in.failed with 1 partition and 2 replicas")
		for _, topic := range []string{"out", "in.checks", "in.failed", "added"} {
			wantParts(t, succeedLine(t, "", "config describe topic "+topic).out, "max.message.bytes 5000000", "min.insync.replicas 2", "flush.messages 1")
		}
		wantParts(t, succeedLine(t, "", "relay route add in thin=# -r 1").err, "min.insync.replicas=1 instead of 2")
		wantParts(t, run(t, "", "doctor").out, weak)
	})
}

func TestDeletingWarnsOfRelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		succeedLine(t, "", "relay create in --route out=# --route second=# --checks")
		succeedLine(t, "later\n", "produce in --delay 1h")
		awaitRelay(t, "in", func(_ diagnose.RelayTopic, total relaystatus.Partition) bool {
			return total.Waiting == 1 && total.Pending() == 1
		})
		wantParts(t, succeedLine(t, "", "topic delete out in.checks").err,
			"warning: out is the target of relay topic in. Without it, its copies go to the failed topic. Remove the route with gracchus relay route remove in out.",
			"warning: in.checks is the check topic of relay topic in")
		if got, want := succeedLine(t, "", "topic delete in second").err, "warning: relay topic in has 1 pending record, which will never be passed on.\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// A target can be so new that only the controller knows it.
func TestTargetThatWasJustCreated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		succeedLine(t, "", "topic create new")
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		err := connect.AddFlags(cmd).Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
			_, err := newtopic.Validate(ctx, cl.Client.Client, newtopic.Topic{Name: "new", Kind: newtopic.Ordinary, Size: newtopic.DefaultSize})
			return err
		})
		if err != nil {
			t.Errorf("the validation of a target that exists: %v", err)
		}
	})
}
