package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/cluster"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/doctor"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

func recordLosses(t *testing.T, c *simulator.Cluster, losses ...replicastatus.Loss) {
	t.Helper()
	if err := c.Nodes[0].Broker().Parts().Losses.Record(t.Context(), losses); err != nil {
		t.Fatal(err)
	}
}

func listLosses(t *testing.T, args ...string) cluster.ListedLosses {
	t.Helper()
	return decode[cluster.ListedLosses](t, append([]string{"cluster", "losses", "--json"}, args...)...)
}

// doctorFinds returns the problems of one check.
func doctorFinds(t *testing.T, check diagnose.Check, args ...string) (found []diagnose.Problem) {
	t.Helper()
	var r doctor.Report
	if err := json.Unmarshal([]byte(run(t, "", append([]string{"doctor", "--json"}, args...)...).out), &r); err != nil {
		t.Fatal(err)
	}
	for _, p := range r.Problems {
		if p.Check == check {
			found = append(found, p)
		}
	}
	return found
}

func TestPowerFailureIsReportedUntilItIsAcknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(3))
		succeedLine(t, "", "topic create orders --partitions 1 --replication-factor 3 --config gracchus.durable=false")
		succeedLine(t, "a\nb\n", "produce orders")
		wantParts(t, succeedLine(t, "", "cluster losses").err, "No loss is reported.")
		for _, n := range c.Nodes {
			n.PowerOff(c.Random(uint64(n.ID)))
		}
		for _, n := range c.Nodes {
			n.Start()
		}
		time.Sleep(time.Minute)
		for _, n := range c.Nodes { // the reports outlast restarts, and these add none
			c.StopBroker(int(n.ID))
			c.StartBroker(int(n.ID))
		}
		time.Sleep(time.Minute)

		listed := listLosses(t)
		if len(listed.Losses) != 1 || listed.Losses[0].Topic != "orders" || listed.Losses[0].Cause != "power-failure" {
			t.Fatalf("the command lists %+v", listed)
		}
		found := doctorFinds(t, diagnose.CheckLostRecords)
		if len(found) != 1 {
			t.Fatalf("doctor finds %+v", found)
		}
		wantParts(t, found[0].Line(), "orders-0 (offsets ", "1 partition", "in a power failure, found on 2027-01-01", "--acknowledge "+listed.ID)
		c.StopBroker(1)
		useServers(t, simulator.MemberAddress(2))
		expect(t, "acknowledged 1 report\n", "", "cluster", "losses", "--acknowledge", listed.ID)
		if found := doctorFinds(t, diagnose.CheckLostRecords); len(found) > 0 {
			t.Errorf("doctor still finds %+v", found)
		}
	})
}

func TestAcknowledgeOnlyWhatWasSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useBroker(t)
		succeedLine(t, "", "topic create orders --partitions 3")
		const cause = replicastatus.PowerFailure
		recordLosses(t, c,
			replicastatus.Loss{Topic: "orders", From: 60, Committed: 100, To: 10_100, Cause: cause},
			replicastatus.Loss{Topic: "orders", Partition: 1, From: 7, Committed: 7, To: 10_007, Cause: cause},
			replicastatus.Loss{Topic: "deleted", Kind: replicastatus.LostTransactionPart, TransactionalID: "pay\x1b", Proven: true})
		all := listLosses(t).ID
		shown := succeedLine(t, "", "cluster losses")
		wantParts(t, shown.out, "orders 0 60 to 99, perhaps up to 10099 certain power-failure 2027-01-01T12:00:",
			"orders 1 within 7 to 10006 possible", `transaction "pay\x1b"`)
		wantParts(t, shown.err, "gracchus cluster losses --acknowledge "+all)
		wantParts(t, doctorFinds(t, diagnose.CheckIncompleteTransaction)[0].Line(), "1 transaction has lost a part", `"pay\x1b"`)

		refusedLine := func(code int, message, line string) {
			t.Helper()
			refused(t, code, message, strings.Fields("cluster losses "+line)...)
		}
		refusedLine(exit.NotFound, "topic ordrs does not exist", "ordrs")
		refusedLine(exit.NotFound, "has no partition 3", "orders --partition 3")
		refusedLine(exit.NotFound, "no report to acknowledge for topic ordrs", "ordrs --acknowledge "+all)
		refusedLine(exit.Usage, "needs a topic", "--partition 1")
		refusedLine(exit.Usage, "is no id", "--acknowledge all")
		refusedLine(exit.Usage, "is no id", "--acknowledge=")
		refusedLine(exit.Failed, "nothing was acknowledged", "orders --acknowledge "+all)

		ofOne := listLosses(t, "orders", "--partition", "1").ID
		recordLosses(t, c, replicastatus.Loss{Topic: "orders", Partition: 2, To: 10_000})
		refusedLine(exit.Failed, "nothing was acknowledged", "--acknowledge "+all)
		wantParts(t, succeedLine(t, "", "cluster losses orders --partition 1 --json --acknowledge "+ofOne).out, `"acknowledged": 1`)
		succeedLine(t, "", "cluster losses deleted --acknowledge "+listLosses(t, "deleted").ID)
		if left := listLosses(t).Losses; len(left) != 2 || left[0].Partition != 0 || left[1].Partition != 2 {
			t.Errorf("these are left: %+v", left)
		}
	})
}

func TestLongListOfLosses(t *testing.T) {
	simulator.SkipLong(t)
	synctest.Test(t, func(t *testing.T) {
		c := useBroker(t)
		losses := make([]replicastatus.Loss, replicastatus.MaxLosses+5)
		for i := range losses {
			losses[i] = replicastatus.Loss{Topic: "t", Partition: int32(i), To: 10}
		}
		recordLosses(t, c, losses...)
		if got := listLosses(t).Losses; len(got) != len(losses) || int(got[len(got)-1].Partition) != len(losses)-1 {
			t.Errorf("the command lists %d reports", len(got))
		}
		if found := doctorFinds(t, diagnose.CheckLostRecords); len(found) != 1 || found[0].Total != len(losses) {
			t.Errorf("doctor finds %+v", found)
		}
	})
}

func TestRightsForLosses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.User("root", "secret"), simulator.User("alice", "secret"),
			simulator.Property("authorizer.class.name", aclAuthorizer), simulator.Property("super.users", "User:root;User:ANONYMOUS"))
		as := func(user string) {
			t.Setenv(connect.FileVariable, writeClientFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
				fmt.Sprintf(`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password="secret";`, user)))
		}
		allow := func(what string, wantVisible int) {
			t.Helper()
			as("root")
			succeedLine(t, "", "acl add --allow-principal User:alice "+what)
			as("alice")
			if got := listLosses(t).Losses; len(got) != wantVisible {
				t.Fatalf("with %s, alice sees %+v", what, got)
			}
		}
		recordLosses(t, c, replicastatus.Loss{Topic: "open"}, replicastatus.Loss{Topic: "closed"},
			replicastatus.Loss{Topic: "open", Kind: replicastatus.LostTransactionPart, TransactionalID: "x"},
			replicastatus.Loss{Partition: -1, Kind: replicastatus.LostOther})
		allow("--topic open --operation Describe", 1)
		allow("--transactional-id x --operation Describe", 2)
		allow("--cluster --operation Describe", 4)
		refused(t, exit.Denied, "Alter on the cluster", "cluster", "losses", "--acknowledge", listLosses(t).ID)
		allow("--cluster --operation Alter", 4)
		expect(t, "acknowledged 4 reports\n", "", "cluster", "losses", "--acknowledge", listLosses(t).ID)
	})
}

func TestLossesOfBrokersWithoutReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := startOldBroker(t, useBroker(t), kversion.V2_7_0())
		refused(t, exit.Failed, "no running broker keeps reports", "cluster", "losses", "-b", old)
		wantParts(t, run(t, "", "doctor", "--json", "-b", old).out, "reports of lost records: brokers of Kafka")
	})
}

func TestConsoleAcknowledgesLosses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startAroundEmbedded(t, useHost(t), []string{"a"}, "metrics.listener.console.actions=true")[1]
		console := consolePage{t: t, origin: b.url}
		record := func(l replicastatus.Loss) {
			if err := b.running.Parts().Losses.Record(t.Context(), []replicastatus.Loss{l}); err != nil {
				t.Fatal(err)
			}
		}
		record(replicastatus.Loss{Topic: "orders", From: 60, Committed: 100, To: 100})
		const action = "/actions/acknowledge-losses"
		wantParts(t, console.open("/problems").body, "1 partition has lost committed records", "orders-0 (offsets 60 to 99)", action)

		preview := console.open(action)
		wantParts(t, preview.body, "60 to 99", "Acknowledge 1 report")
		record(replicastatus.Loss{Topic: "later"})
		if page := preview.confirm(); page.status == http.StatusOK || len(listLosses(t).Losses) != 2 {
			t.Fatalf("an outdated preview has given the status %d, and left %+v", page.status, listLosses(t))
		}
		wantParts(t, console.open(action).confirm().body, "You have acknowledged 2 reports")
		if left := console.open("/problems").find(regexp.MustCompile("(" + action + "|lost committed)")); len(left) > 0 {
			t.Errorf("the page still has %q", left)
		}
	})
}

// commitOffset commits any offset for partition 0.
func commitOffset(t *testing.T, server, group, topic string, offset int64) {
	t.Helper()
	client, err := newClient(kgo.SeedBrokers(server))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, offset, -1)
	if err := kadm.NewClient(client).CommitAllOffsets(t.Context(), group, offsets); err != nil {
		t.Fatal(err)
	}
}

func TestDoctorFindsOffsetsBeyondTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useBroker(t, quickGroups...)
		succeedLine(t, "", "topic create orders --partitions 1")
		succeedLine(t, "a\nb\n", "produce orders")
		commitOffset(t, firstBroker, "at-the-end", "orders", 2)
		succeedLine(t, "", "group create-queue jobs --topic orders")
		if found := doctorFinds(t, diagnose.CheckOffsetBeyondEnd); len(found) > 0 {
			t.Fatalf("doctor finds %+v", found)
		}

		commitOffset(t, firstBroker, "billing", "orders", 3)
		starts := kadm.Offsets{}
		starts.AddOffset("orders", 0, 9, -1)
		if _, err := kadm.NewClient(c.Client()).AlterShareGroupOffsets(t.Context(), "jobs", starts); err != nil {
			t.Fatal(err)
		}
		var lines []string
		for _, p := range doctorFinds(t, diagnose.CheckOffsetBeyondEnd) {
			lines = append(lines, p.Line())
		}
		wantParts(t, strings.Join(lines, "\n"),
			"billing in orders-0 (offset 3, end 2): 1 group has", "jobs in orders-0 (offset 9, end 2): 1 queue has")

		for _, group := range []string{"billing", "jobs"} {
			succeedLine(t, "", "group reset-offsets "+group+" --topic orders:0 --to-datetime 1h --execute")
		}
		if found := doctorFinds(t, diagnose.CheckOffsetBeyondEnd); len(found) > 0 {
			t.Errorf("after the remedy, doctor finds %+v", found)
		}
	})
}

func TestOffsetBeyondTheEndOfACopyIsNoProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useMirrorSource(t).start(newSite)
		succeedLine(t, "", "mirror create old --topics orders -b "+newSite)
		commitOffset(t, newSite, "billing", "orders", 1000)
		if found := doctorFinds(t, diagnose.CheckOffsetBeyondEnd, "-b", newSite); len(found) > 0 {
			t.Errorf("doctor finds %+v", found)
		}
		succeedLine(t, "", "mirror failover old --yes -b "+newSite)
		commitOffset(t, newSite, "billing", "orders", 1000)
		if found := doctorFinds(t, diagnose.CheckOffsetBeyondEnd, "-b", newSite); len(found) != 1 {
			t.Errorf("after the fail-over, doctor finds %+v", found)
		}
	})
}
