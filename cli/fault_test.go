package cli

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/faults"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/protocol/fault"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
)

const allowFaults = fault.EnableSetting + "=true"

func TestFaultCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, allowFaults)
		succeed(t, "", "topic", "create", "orders")
		expect(t, "[]\n", "", "fault", "list", "--json")
		refused(t, exit.NotFound, "there is no fault to wait for", "fault", "wait")

		added := run(t, "", "fault", "refuse", "--request", "produce", "--topic", "orders", "--error", "invalid_record", "--count", "2")
		id := strings.TrimSpace(added.out)
		if added.code != 0 || added.err != "" || !strings.HasPrefix(id, "refuse-") {
			t.Fatalf("got %+v", added)
		}
		produce := func() int { return run(t, "a\n", "produce", "orders").code }
		if code := produce(); code != exit.Failed {
			t.Errorf("the first produce has exited with %d", code)
		}
		refused(t, exit.Failed, `has not happened: refuse Produce of topic "orders" with INVALID_RECORD (hits: 1 of 2)`,
			"fault", "wait", "--timeout", "2s")
		if second, third := produce(), produce(); second != exit.Failed || third != 0 {
			t.Errorf("the next two have exited with %d and %d", second, third)
		}
		want := fault.Fault{ID: id, Action: fault.Refuse, Request: "Produce", Topic: "orders", Error: "INVALID_RECORD", Count: 2, Hits: 2}
		if got := decode[[]fault.Fault](t, "fault", "wait", id, "--json"); len(got) != 1 || got[0] != want {
			t.Errorf("got %+v, want %+v", got, want)
		}

		misspelt := run(t, "", "fault", "delay", "2s", "--topic", "ordres", "--always")
		if !strings.Contains(misspelt.err, "topic ordres does not exist") {
			t.Errorf("no warning: %+v", misspelt)
		}
		succeed(t, "", "fault", "clear", id)
		refused(t, exit.NotFound, "there is no fault", "fault", "clear", id)
		if got := run(t, "", "fault", "list").out; strings.Contains(got, id) || !strings.Contains(got, `requests of topic "ordres" by 2s`) {
			t.Errorf("the list is:\n%s", got)
		}
		succeed(t, "", "fault", "clear")
		expect(t, "[]\n", "", "fault", "list", "--json")

		refused(t, exit.NotFound, `group "g" has no member with partitions`, "fault", "remove-member", "g", "--timeout", "2s")
		refused(t, exit.NotFound, "broker 7 does not respond, or does not exist", "fault", "crash", "7")
		refused(t, exit.Failed, "runs inside another program", "fault", "crash", "1")
	})
}

func TestMistakesWithFaultCommands(t *testing.T) {
	for want, args := range map[string]string{
		"select requests with --request":  "lose Produce",
		"contradict each other":           "lose --count 2 --always",
		`"--topic" flag: it is empty`:     "lose --topic=",
		"it takes only one name":          "lose --topic a --topic b",
		"--count must be at least 1":      "lose --count -1",
		`"--client-id" flag: it is empty`: "remove-member g --client-id=",
		"at least 1":                      "lose --count 0",
		"choose one of Produce":           "refuse --request Metadata",
		`"5" is no duration`:              "delay 5",
		"between 1ms and 1h":              "delay 2h",
		"is no id of a broker":            "crash one",
	} {
		refused(t, exit.Usage, want, append([]string{"fault"}, strings.Fields(args)...)...)
	}
}

func TestOnlyAStaticSettingAllowsFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		succeed(t, "", "topic", "create", "orders")
		for _, entity := range []string{"1", "--default"} {
			refused(t, exit.Failed, fault.EnableSetting, "config", "alter", "broker", entity, "--add-config", allowFaults)
		}
		for _, args := range []string{"lose", "refuse", "delay 1s", "list", "wait", "clear", "remove-member g", "move-leader orders", "crash 1"} {
			refused(t, exit.Failed, "faults are not allowed on broker 1", append([]string{"fault"}, strings.Fields(args)...)...)
		}
		// Other clients than the command do not ask first.
		for _, name := range []string{fault.Prefix + "x", fault.CrashName} {
			if err := setOnBroker(t, "1", name, `{"action":"lose","count":1}`); !errors.Is(err, kerr.PolicyViolation) {
				t.Errorf("%s: got %v, want POLICY_VIOLATION", name, err)
			}
		}
	})
}

func TestNumberOfFaultsIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, allowFaults)
		client := newKafkaClient(t)
		for i := range fault.MaxFaults {
			if _, err := faults.Add(t.Context(), client, fault.Fault{Action: fault.Lose, Group: fmt.Sprint(i), Count: 1}); err != nil {
				t.Fatal(err)
			}
		}
		refused(t, exit.Failed, "has 100 faults already", "fault", "lose")
	})
}

// A broker that was away gets the faults too.
func TestFaultsInACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(3), simulator.Property(fault.EnableSetting, "true"))
		useServers(t, strings.Join(c.Addresses(), ","))
		succeed(t, "", "topic", "create", "orders", "--replication-factor", "3")
		moved := decode[faults.LeaderMove](t, "fault", "move-leader", "orders", "--json")
		c.KillBroker(int(moved.From))
		succeed(t, "", "fault", "refuse", "--request", "Produce", "--error", "INVALID_RECORD")
		c.StartBroker(int(moved.From))
		for leader := moved.To; leader != moved.From; {
			leader = decode[faults.LeaderMove](t, "fault", "move-leader", "orders", "--json").To
		}
		if got := run(t, "a\n", "produce", "orders"); got.code != exit.Failed {
			t.Errorf("the restarted broker has not refused the record: %+v", got)
		}
	})
}

// setOnBroker changes a setting as any admin client can.
func setOnBroker(t *testing.T, broker, name, value string) error {
	resource := admin.Resource{Type: kmsg.ConfigResourceTypeBroker, Name: broker}
	return resource.Alter(t.Context(), newKafkaClient(t), []admin.Property{{Name: name, Value: value}}, nil)
}

func TestBrokerChecksFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, allowFaults)
		for want, value := range map[string]string{
			"cannot read the fault": "lose",
			`unknown field "rate"`:  `{"action":"lose","count":1,"rate":0.5}`,
			`a request "Metadata"`:  `{"action":"lose","count":1,"request":"Metadata"}`,
		} {
			if err := setOnBroker(t, "1", fault.Prefix+"x", value); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", value, err, want)
			}
		}
		if err := setOnBroker(t, "", fault.Prefix+"x", `{"action":"lose","count":1}`); !errors.Is(err, kerr.InvalidRequest) {
			t.Errorf("a default of all brokers: got %v, want INVALID_REQUEST", err)
		}
		for range 2 { // a client may repeat its request
			if err := setOnBroker(t, "1", fault.Prefix+"x", `{"action":"lose","count":1,"hits":1}`); err != nil {
				t.Fatal(err)
			}
		}
		if got := decode[[]fault.Fault](t, "fault", "list", "--json"); len(got) != 1 || got[0].Hits != 0 {
			t.Errorf("got %+v, want one fault without hits", got)
		}
	})
}

func TestFaultsNeedRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useOpenCluster(t, allowFaults)
		allow := func(user, operation string) {
			succeed(t, "", "acl", "add", "--allow-principal", "User:"+user, "--cluster", "--operation", operation, "--yes")
		}
		succeed(t, "", "acl", "add", "--allow-principal", "User:broker", "--allow-principal", "User:me", "--cluster",
			"--operation", "Alter", "--operation", "ClusterAction", "--yes")
		refused(t, exit.Denied, "DESCRIBE_CONFIGS on the cluster", "fault", "list")
		allow("me", "DescribeConfigs")
		succeed(t, "", "fault", "list")
		refused(t, exit.Denied, "", "fault", "lose")
		refused(t, exit.Denied, "", "fault", "crash", "2")
		allow("me", "AlterConfigs")
		succeed(t, "", "fault", "lose")
	})
}

func TestWarningsOfFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host, zooKeeper := useHost(t), newAddress()
		first := startAtEmbedded(t, host, zooKeeper, 1, allowFaults)
		second := startAtEmbedded(t, host, zooKeeper, 2)
		awaitOutput(t, second.address, "cluster")
		refused(t, exit.Failed, "faults are not allowed on broker 2;", "fault", "lose")
		succeed(t, "", "fault", "clear")
		for name, shown := range map[string]string{
			"doctor":      run(t, "", "doctor").out,
			"the console": consolePage{t: t, origin: first.url}.open("/").body,
		} {
			if !strings.Contains(shown, "Broker 1 allows faults") || strings.Contains(shown, "Broker 2 allows faults") {
				t.Errorf("%s must warn only of broker 1:\n%s", name, shown)
			}
		}
	})
}

// Forwarded records go to other brokers in Produce requests, and followers fetch them.
func TestFaultsSpareBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useCluster(t, simulator.Brokers(3), simulator.Property(fault.EnableSetting, "true"))
		succeed(t, "", "topic", "create", "orders", "--partitions", "3")
		succeed(t, "", "relay", "create", "in", "--route", "orders=#", "-p", "1")
		for _, action := range []string{"refuse", "lose"} {
			succeed(t, "", "fault", action, "--topic", "orders", "--always")
		}
		succeed(t, "a:1\nb:2\nc:3\nd:4\ne:5\nf:6\n", "produce", "in", "--key-separator", ":")
		awaitRelay(t, "in", func(_ diagnose.RelayTopic, total relaystatus.Partition) bool { return total.Ready+total.Unread == 0 })
		for _, f := range decode[[]fault.Fault](t, "fault", "clear", "--json") {
			if f.Hits != 0 {
				t.Errorf("%s: %d hits", f.String(), f.Hits)
			}
		}
		if got := succeed(t, "", "consume", "orders", "--from-beginning", "--exit").out; strings.Count(got, "\n") != 6 {
			t.Errorf("the target has %q", got)
		}
	})
}

func TestFaultsPauseWithoutZooKeeper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useBroker(t, allowFaults)
		succeed(t, "", "topic", "create", "orders")
		succeed(t, "first\n", "produce", "orders")
		succeed(t, "", "fault", "refuse", "--request", "Produce", "--error", "INVALID_RECORD")
		c.ZooKeeper.Stop()
		succeed(t, "second\n", "produce", "orders", "--timeout", "2s")
		time.Sleep(time.Minute)
		c.ZooKeeper.Start()
		succeed(t, "", "fault", "list")
		run(t, "third\n", "produce", "orders").tells(t, exit.Failed, "refuses a record")
	})
}

// Without a third vote, the crashed brokers stay registered until their sessions end.
func TestFaultsDoNotWaitForCrashedBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(3), simulator.Property(fault.EnableSetting, "true"))
		c.Nodes[1].Kill()
		c.Nodes[2].Kill()
		succeed(t, "", "fault", "lose", "--timeout", "3s")
		succeed(t, "", "fault", "clear", "--timeout", "3s")
	})
}
