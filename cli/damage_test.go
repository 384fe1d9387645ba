package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/cluster"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// flipLastValue damages the last record of a topic's first partition, and returns the file.
func flipLastValue(t *testing.T, n *simulator.Node, topic string) string {
	t.Helper()
	path := fmt.Sprintf("%s/%s-0/00000000000000000000.log", n.DirOf(protocol.TopicPartition{Topic: topic}), topic)
	flipValueIn(t, n.Disk, path)
	return path
}

// flipValueIn changes a bit in the value of a segment's last record.
func flipValueIn(t *testing.T, disk vfs.FS, path string) {
	t.Helper()
	content, err := vfs.ReadFile(disk, path, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	f, err := disk.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	at := len(content) - 2
	if _, err := f.WriteAt([]byte{content[at] ^ 1}, int64(at)); err != nil {
		t.Fatal(err)
	}
}

// runDamage runs a command with --json, and checks its exit code.
func runDamage(t *testing.T, code int, line string) (shown cluster.Scrubs) {
	t.Helper()
	got := run(t, "", strings.Fields(line+" --json")...)
	if err := json.Unmarshal([]byte(got.out), &shown); err != nil || got.code != code {
		t.Fatalf("gracchus %s: exit code %d, want %d; %v: %s %s", line, got.code, code, err, got.out, got.err)
	}
	return shown
}

// sumOfMetric adds up the series that begin with a name and have a label.
func sumOfMetric(t *testing.T, n *simulator.Node, name, label string) (sum float64) {
	t.Helper()
	for series, value := range simulator.Scrape(t, n.Broker()).Values {
		if strings.HasPrefix(series, name+"{") && strings.Contains(series, label) {
			sum += value
		}
	}
	return sum
}

func TestScrubNamesWhatItCannotCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(3))
		succeedLine(t, "", "topic create orders --partitions 2 --replication-factor 3")
		succeedLine(t, "a\nb\n", "produce orders")
		wantParts(t, succeedLine(t, "", "cluster scrub").out, "* waiting")
		done := succeedLine(t, "", "cluster scrub orders --wait")
		wantParts(t, done.out, "orders done - 2027-01-01T12:")
		wantParts(t, done.err, "No damage is known.")
		refused(t, exit.NotFound, "ordrs", "cluster", "scrub", "ordrs")
		refused(t, exit.NotFound, "ordrs", "cluster", "damage", "ordrs")
		refused(t, exit.Usage, "a/b", "cluster", "scrub", "a/b")

		succeedLine(t, "", "config alter broker 2 --add-config gracchus.log.scrub.max.bytes.per.second=0")
		c.StopBroker(3)
		shown := runDamage(t, exit.Unchecked, "cluster scrub orders --wait")
		wantParts(t, fmt.Sprint(shown.Unchecked), "{2 the scrubber is off", "{3 it is not running}")
		if len(shown.Topics) == 0 || shown.Topics[0].Broker != 1 || shown.Topics[0].State != "done" {
			t.Errorf("the checks are %+v", shown.Topics)
		}
		refused(t, exit.Unchecked, "broker 3 is unchecked: it is not running", "cluster", "damage")
	})
}

func TestDamageOfBrokersWithoutReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := startOldBroker(t, useBroker(t), kversion.V2_7_0())
		succeedLine(t, "", "topic create orders")
		const reason = "broker 1 is unchecked: brokers of Kafka"
		refused(t, exit.Unchecked, reason, "cluster", "damage", "-b", old)
		refused(t, exit.Unchecked, reason, "cluster", "scrub", "orders", "--wait", "-b", old)
		wantParts(t, run(t, "", "doctor", "--json", "-b", old).out, "slow or damaged disks")
	})
}

func TestScrubberFindsDamageThatNobodyReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := useBroker(t, "gracchus.log.scrub.period.ms=60000").Nodes[0]
		succeedLine(t, "", "topic create orders --partitions 1")
		succeedLine(t, "first\nsecond\n", "produce orders")
		time.Sleep(70 * time.Second)
		wantParts(t, run(t, "", "doctor").out, "no open damage", "of broker 1 was last checked completely on 2027-01-01")
		file := flipLastValue(t, n, "orders")
		time.Sleep(2 * time.Minute)

		listed := runDamage(t, exit.Damaged, "cluster damage").Damage
		if len(listed) != 1 || listed[0].File != file || listed[0].To != 2 || listed[0].State != "unrepairable" {
			t.Fatalf("the command lists %+v", listed)
		}
		found := doctorFinds(t, diagnose.CheckDamagedFiles)
		if len(found) != 1 || found[0].Level != diagnose.Failure {
			t.Fatalf("doctor finds %+v", found)
		}
		wantParts(t, found[0].Line(), "orders-0 (offsets ", " to 1 in "+file)
		if got := sumOfMetric(t, n, "gracchus_log_directory_damage", "unrepairable"); got != 1 {
			t.Errorf("the metric is %v", got)
		}
		runDamage(t, exit.Damaged, "cluster scrub orders --wait")

		n.Restart()
		time.Sleep(20 * time.Second) // less than the wait for the next pass
		runDamage(t, exit.Damaged, "cluster damage")
		if got := sumOfMetric(t, n, "gracchus_log_directory_damage_incidents", ""); got != 1 {
			t.Errorf("after a restart there are %v incidents", got)
		}
	})
}

func TestDiskThatIsDamagedAgainAndAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(3))
		succeedLine(t, "", "topic create orders --partitions 1 --replication-factor 3")
		succeedLine(t, "record\n", "produce orders")
		for incidents := 1; incidents <= 3; incidents++ {
			time.Sleep(70 * time.Second)
			flipLastValue(t, c.Nodes[1], "orders")
			listed := runDamage(t, 0, "cluster scrub orders --wait").Damage
			if len(listed) != incidents || listed[incidents-1].Broker != 2 || listed[incidents-1].State != "repaired" {
				t.Fatalf("the command lists %+v", listed)
			}
			if found := doctorFinds(t, diagnose.CheckDiskToReplace); len(found) != incidents/3 {
				t.Fatalf("after %d incidents, doctor finds %+v", incidents, found)
			}
			succeedLine(t, "", "cluster scrub orders --wait")
		}
		wantParts(t, fmt.Sprint(doctorFinds(t, diagnose.CheckEndedDamage)), "Broker 2 had 3 damaged parts", "orders-0 (offsets 0 to 0")
		wantParts(t, succeedLine(t, "", "cluster scrub").out, "3 incidents of damage in 30 days; replace the disk")
	})
}

func TestRightsForDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.User("root", "secret"), simulator.User("alice", "secret"),
			simulator.Property("authorizer.class.name", aclAuthorizer), simulator.Property("super.users", "User:root;User:ANONYMOUS"))
		as := func(user string) {
			const module = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule"
			t.Setenv(connect.FileVariable, writeClientFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
				fmt.Sprintf(`%s required username=%q password="secret";`, module, user)))
		}
		allow := func(what string) {
			as("root")
			succeedLine(t, "", "acl add --allow-principal User:alice "+what)
			as("alice")
		}
		as("root")
		for _, topic := range []string{"open", "closed"} {
			succeedLine(t, "", "topic create --partitions 1 "+topic)
			succeedLine(t, "record\n", "produce "+topic)
			time.Sleep(5 * time.Second)
			flipLastValue(t, c.Nodes[0], topic)
			runDamage(t, exit.Damaged, "cluster scrub --wait "+topic)
		}
		allow("--topic open --operation Describe")
		if shown := runDamage(t, 0, "cluster scrub"); len(shown.Damage) != 1 || len(shown.Topics) != 1 || len(shown.Directories) != 0 {
			t.Errorf("alice sees %+v", shown)
		}
		refused(t, exit.Denied, "closed", "cluster", "damage", "closed")
		allow("--cluster --operation Describe")
		if shown := runDamage(t, 0, "cluster scrub"); len(shown.Damage) != 2 || len(shown.Directories) == 0 {
			t.Errorf("with Describe on the cluster, alice sees %+v", shown)
		}
		refused(t, exit.Denied, "Alter on the cluster", "cluster", "scrub", "open")
		allow("--cluster --operation Alter")
		runDamage(t, 0, "cluster scrub open")
	})
}

func TestConsoleShowsDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startAroundEmbedded(t, useHost(t), []string{"a"}, "gracchus.log.scrub.period.ms=60000")[1]
		console := consolePage{t: t, origin: b.url}
		succeedLine(t, "", "topic create orders --partitions 1")
		succeedLine(t, "record\n", "produce orders")
		wantParts(t, console.open("/").body, "Checked for damage", "Not yet")
		const file = "/data/orders-0/00000000000000000000.log"
		flipValueIn(t, b.disk, file)
		time.Sleep(2 * time.Minute)
		wantParts(t, console.open("/problems").body, "Broker 1 has 1 damaged part of a file", "orders-0 (offsets 0 to 0 in "+file)
		wantParts(t, console.open("/").body, "1 incident", time.Now().UTC().Format("2006-01-02 15:"))
	})
}
