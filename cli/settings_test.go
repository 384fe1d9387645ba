package cli

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/topic"
)

func TestSettingsTakeUnits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		for command, want := range map[string][2]string{
			"topic create a --config retention.ms=7d,retention.bytes=10GiB":          {"topic a", "retention.bytes\t10737418240 retention.ms\t604800000"},
			"config alter broker 1 --add-config log.retention.ms=30d,plugin.ms=soon": {"broker 1", "log.retention.ms\t2592000000"},
			"config alter group g --add-config gracchus.retry.backoff.ms=1s,2000,1m": {"group g", "1000,2000,60000"},
			"config alter user bob --add-config producer_byte_rate=1.5MB":            {"user bob", "producer_byte_rate\t1500000"},
			"config alter broker --default --add-config log.segment.bytes=512Mi":     {"broker --default", "log.segment.bytes\t536870912"},
		} {
			succeed(t, "", strings.Split(command, " ")...)
			got := succeed(t, "", strings.Fields("config describe "+want[0])...).out
			for part := range strings.SplitSeq(want[1], " ") {
				if !strings.Contains(got, part) {
					t.Errorf("after %s, the settings lack %q: %s", command, part, got)
				}
			}
		}
		refused(t, exit.Failed, `retention.bytes takes bytes, or a size such as 500MB or 10GiB, not "7d"`, "config", "alter", "topic", "a", "--add-config", "retention.bytes=7d")
		const file = "topics:\n  a: {config: {retention.ms: 168h, retention.bytes: 10GiB}}\nquotas:\n  - {user: bob, config: {producer_byte_rate: 1500kB}}\n"
		applyFile(t, file, 0, "is as the file says", "--check")
	})
}

func TestFewerReplicasThanMinInSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		const warning = "has 1 replica, but its min.insync.replicas is 2"
		wantWarning(t, warning, "topic create a --config min.insync.replicas=2")
		wantWarning(t, "", "topic create b --config min.insync.replicas=1")
		wantWarning(t, "", "topic create c")
		wantWarning(t, warning, "config alter topic c --add-config min.insync.replicas=2")
		applyFile(t, "topics:\n  b: {config: {min.insync.replicas: 2}}\n", 0, "topic b "+warning)
		applyFile(t, "topics:\n  d: {config: {min.insync.replicas: 2}}\n", 0, "topic d "+warning)

		wantWarning(t, "also the default of the brokers' own topics", "config alter broker --default --add-config min.insync.replicas=2")
		wantWarning(t, warning, "topic create e")
		applyFile(t, "topics:\n  f: {replicationFactor: 1}\n", 0, "topic f "+warning)
		applyFile(t, "topics:\n  b: {}\n", 0, "topic b "+warning)
		wantWarning(t, warning, "config alter topic b --delete-config min.insync.replicas")
	})
}

func TestConfigAlterWarns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		succeed(t, "", "topic", "create", "a")
		wantWarning(t, "", "config alter topic a --add-config retention.ms=2592000000")
		wantWarning(t, "retention.ms of topic a can lose records: it deletes older records", "config alter topic a --add-config retention.ms=3600000")
		wantWarning(t, "", "config alter broker --default --add-config log.retention.ms=2592000000")
		wantWarning(t, "locks out clients", "config alter broker 1 --add-config max.connections=1000")
		wantWarning(t, "records with the same key go to another partition", "topic alter a --partitions 2")
		succeed(t, "", "config", "alter", "user", "bob", "--add-config", "producer_byte_rate=1000")

		for command, want := range map[string]string{
			"topic a --delete-config retension.ms":                 "retension.ms is not set for topic a, so its deletion changes nothing; you probably mean retention.ms\n",
			"topic a --delete-config segment.ms":                   "segment.ms is not set for topic a, so its deletion changes nothing\n",
			"broker 1 --delete-config max.connection":              "you probably mean max.connections\n",
			"broker 1 --delete-config log.retention.ms":            "its value is set for all brokers\n",
			"broker --default --delete-config log.retention.bytes": "log.retention.bytes is not set for all brokers",
			"group g --delete-config share.isolation.level":        "is not set for group g",
			"user bob --delete-config consumer_byte_rate":          "is not set for user bob",
			"user --default --delete-config producer_byte_rate":    "is not set for user (default)",
		} {
			got := succeed(t, "", strings.Fields("config alter "+command)...)
			if !strings.HasPrefix(got.out, "nothing has changed") || !strings.Contains(got.err, want) || strings.Count(got.err, "\n") != 1 {
				t.Errorf("%s: %+v, want the warning %q", command, got, want)
			}
		}
		expect(t, "changed the configuration of topic a\n", "", "config", "alter", "topic", "a", "--delete-config", "retention.ms,segment.ms")
		expect(t, "changed the configuration of user bob\n", "", "config", "alter", "user", "bob", "--delete-config", "producer_byte_rate")
	})
}

func TestRetentionOfBrokersInOtherUnits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(2), simulator.Topic("a", 2), simulator.Property("log.retention.minutes", "2880"))
		const loses = "can lose records: it deletes older records"
		for _, brokers := range []string{"broker 1", "broker --default"} {
			alter := "config alter " + brokers
			wantWarning(t, "", alter+" --add-config log.retention.ms=3d")
			wantWarning(t, loses, alter+" --delete-config log.retention.ms")
			wantWarning(t, loses, alter+" --add-config log.retention.ms=1d")
			wantWarning(t, "", alter+" --delete-config log.retention.ms")
		}
		wantWarning(t, "", "config alter broker 1 --add-config log.retention.ms=90d") // the value for all brokers does not replace it
		wantWarning(t, "", "config alter broker --default --add-config log.retention.ms=3d")
		wantWarning(t, loses, "config alter broker --default --delete-config log.retention.ms")
		c.StopBroker(2)
		wantWarning(t, "is not checked: broker 2 is not running", "config alter broker --default --add-config log.retention.ms=3d")
		wantWarning(t, "", "config alter broker --default --add-config log.retention.ms=4d")
	})
}

func TestTopicDescribeSeparatesInheritedSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		succeedLine(t, "", "topic create a --config segment.ms=3600000")
		succeedLine(t, "", "config alter broker --default --add-config log.retention.ms=2592000000")
		succeedLine(t, "", "config alter broker 1 --add-config log.retention.bytes=1000000")
		got := decode[[]topic.Described](t, "topic", "describe", "a", "--json")[0]
		const want = "map[segment.ms:3600000] map[retention.bytes:1000000 retention.ms:2592000000]"
		if shown := fmt.Sprint(got.Config, got.InheritedConfig); shown != want {
			t.Error(shown)
		}
	})
}

func TestApplyWarnsOnceForManyTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		file := func(topic string) string {
			topics := "topics:\n"
			for i := range 8 {
				topics += fmt.Sprintf("  t%d: %s\n", i, topic)
			}
			return topics
		}
		applyFile(t, file("{}")+"  other: {}", 0, "Made 9 changes", "--execute")
		got := applyFile(t, file("{partitions: 2, config: {retention.ms: 1d}}")+"  other: {config: {retention.bytes: 1GB}}", 0,
			"retention.ms of topic t0 can lose records: it deletes older records; "+
				"the same holds for 7 more topics: t1, t2, t3, t4, t5 and 2 more\n")
		if strings.Count(got.err, "warning:") != 3 || strings.Count(got.out, "DATA LOSS") != 9 {
			t.Errorf("%+v", got)
		}
	})
}

func TestNamesOfBrokerSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		const limit = "Set listener.name.plaintext.max.connections instead"
		mistakes := map[string]string{
			"grachus.failover.timeout.ms":                   "Set gracchus.failover.timeout.ms instead",
			"grachus.colour":                                "has no effect. Remove it",
			"log.retension.ms":                              "Set log.retention.ms instead",
			"log.retention.days":                            "has no effect",
			"retention.ms":                                  "Set log.retention.ms instead",
			"segment.ms":                                    "Set log.roll.ms instead",
			"max.message.bytes":                             "Set message.max.bytes instead",
			"max.connection":                                "Set max.connections instead",
			"listener.name.plaintxt.max.connections":        limit,
			"listener.name.PLAINTEXT.max.connections":       limit,
			"listener.name.plaintext.max.connection":        limit,
			"listeners.name.plaintext.max.connections":      limit,
			"listener.name.outside.max.connections":         "No broker has the listener outside",
			"listener.name.plaintext.plain.sasl.jas.config": "plaintext.plain.sasl.jaas.config instead",
		}
		for name, want := range mistakes {
			wantWarning(t, want, "config alter broker 1 --add-config "+name+"=1000")
		}
		for _, name := range []string{"listener.name.plaintext.max.connections", "listener.name.plaintext.acme.token", "acme.retention.ms", "leader.replication.throttled.rate"} {
			wantWarning(t, "", "config alter broker 1 --add-config "+name+"=1000")
		}
		if got := run(t, "", "doctor", "--json"); strings.Count(got.out, "unknown-setting") != len(mistakes) {
			t.Errorf("doctor does not find %d unknown settings: %+v", len(mistakes), got)
		}
	})
}

func TestTopicsOfAStoppedBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(2))
		succeed(t, "", "topic", "create", "own", "--replication-factor", "2", "--config", "retention.ms=1000")
		succeed(t, "", "topic", "create", "plain", "gone", "--replication-factor", "2")
		succeed(t, "", "topic", "create", "single", "--partitions", "2", "--replication-factor", "1")
		c.StopBroker(2)

		got := applyFile(t, "topics:\n  own: {config: {retention.ms: 30d}}\n", 0, "Made 1 change", "--execute")
		if strings.Contains(got.err, "warning") {
			t.Errorf("a higher own value needs no broker: %+v", got)
		}
		const longer = "topics:\n  plain: {config: {retention.ms: 30d}}\n"
		if got := applyFile(t, longer, exit.Failed, "broker 2 is not running", "--execute"); strings.Contains(got.out, "DATA LOSS") {
			t.Errorf("a longer retention is called a loss: %+v", got)
		}
		applyFile(t, longer, 0, "Made 1 change", "--execute", "--allow-data-loss")

		expect(t, "topic single has 3 partitions\n", "", "topic", "alter", "single", "--partitions", "3") // an old one has no leader

		client, err := newClient(kgo.SeedBrokers(firstBroker))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		impatient := kadm.NewClient(client)
		impatient.SetTimeoutMillis(1)
		_, _ = impatient.DeleteTopics(t.Context(), "gone") // it times out, because the deletion waits for broker 2
		refused(t, exit.Exists, "topic gone is being deleted", "topic", "create", "gone", "--if-not-exists", "--replication-factor", "1")
	})
}

func TestDefaultsOfBrokersThatAreFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(3))
		for i, addr := range c.Addresses()[1:] {
			// This connection stays open, so that it fills the broker, and can raise the limit again.
			client, err := newClient(kgo.SeedBrokers(addr))
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			broker := admin.Resource{Type: kmsg.ConfigResourceTypeBroker, Name: strconv.Itoa(i + 2)}
			if err := broker.Alter(t.Context(), client.SeedBrokers()[0], []admin.Property{{Name: "max.connections", Value: "1"}}, nil); err != nil {
				t.Fatal(err)
			}
			defer broker.Alter(t.Context(), client.SeedBrokers()[0], nil, []string{"max.connections"})
		}
		for range 5 { // a client picks its brokers at random
			expect(t, "changed the configuration of broker (default)\n", "", "config", "alter", "broker", "--default", "--add-config", "max.connections=1000")
		}
	})
}
