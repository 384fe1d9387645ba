package cli

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/cluster"
	"github.com/gracchus-mq/gracchus/cli/exit"
)

func newTestClient(t *testing.T, address, clientID string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := newClient(append(opts, kgo.SeedBrokers(address), kgo.ClientID(clientID), kgo.DisableIdempotentWrite())...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func produceWith(t *testing.T, client *kgo.Client, topic string) {
	t.Helper()
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("x")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// summaries describes each application in one line.
func summaries(shown cluster.ShownClients) (lines []string) {
	for _, a := range shown.Applications {
		line := a.User + " " + a.ClientID
		for _, use := range a.Writes {
			line += " writes " + use.Topic
		}
		for _, use := range a.Reads {
			line += " reads " + use.Topic
		}
		if a.HiddenTopics {
			line += " hidden"
		}
		lines = append(lines, line)
	}
	slices.Sort(lines)
	return lines
}

func TestClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(2), simulator.Topic("orders", 2))
		const evil = "<b>\x1b[31m\n\xff"
		job := newTestClient(t, firstBroker, evil)
		produceWith(t, job, "orders")
		job.Close()
		produceWith(t, newTestClient(t, firstBroker, "2"), "orders") // the client id of a broker
		produceWith(t, newTestClient(t, firstBroker, "ancient", kgo.MaxVersions(kversion.V0_10_2())), "orders")
		reader := newTestClient(t, firstBroker, "billing", kgo.ConsumeTopics("orders"), kgo.SoftwareNameAndVersion("lib", "1.2"))
		if err := reader.PollFetches(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}

		shown := decode[cluster.ShownClients](t, "clients", "--json")
		want := []string{
			"ANONYMOUS 2 writes orders", "ANONYMOUS <b>\x1b[31m\n\ufffd writes orders", "ANONYMOUS ancient writes orders", "ANONYMOUS billing reads orders",
		}
		others := slices.DeleteFunc(summaries(shown), func(line string) bool { return line == "ANONYMOUS gracchus" || line == "ANONYMOUS kgo" })
		if !slices.Equal(others, want) || !shown.Complete {
			t.Errorf("got  %q\nwant %q", others, want)
		}
		if got := summaries(decode[cluster.ShownClients](t, "clients", "--json", "--topic", "orders")); !slices.Equal(got, want) {
			t.Errorf("with --topic: %q", got)
		}
		all := decode[cluster.ShownClients](t, "clients", "--json", "--all")
		if !slices.ContainsFunc(all.Applications, func(a cluster.ShownApplication) bool { return a.IsBroker && a.Connections > 0 }) {
			t.Errorf("--all shows no broker: %q", summaries(all))
		}
		got := run(t, "", "clients", "--topic", "orders")
		for _, part := range []string{
			"ANONYMOUS\t" + simulator.ClientHost + "\tbilling\tlib 1.2\tPLAINTEXT\t", "\t-\torders\tno TLS\n", "\t<b>\\x1b[31m\\n\ufffd\t",
			"\torders\t-\told requests: Produce v2; no TLS\n",
		} {
			if !strings.Contains(got.out, part) || strings.Count(got.out, "\n") != len(want) {
				t.Errorf("the output lacks %q:\n%s", part, got.out)
			}
		}
		if !strings.Contains(got.err, "brokers 1, 2 started less than 25 hours ago") || got.code != 0 {
			t.Errorf("exit code %d and %q", got.code, got.err)
		}
		expect(t, "", "", "clients", "--user", "nobody")
		refused(t, exit.NotFound, "there is no topic order", "clients", "--topic", "order")

		old := run(t, "", "clients", "-b", startOldBroker(t, c, kversion.V2_4_0()))
		if old.code != exit.Failed || !strings.Contains(old.err, "the clients of broker 1 are missing: brokers of Kafka do not report this") {
			t.Errorf("with a broker that has no report: exit code %d and %q", old.code, old.err)
		}

		c.StopBroker(2)
		down := run(t, "", "clients", "--json")
		if err := json.Unmarshal([]byte(down.out), &shown); err != nil {
			t.Fatal(err, down)
		}
		if down.code != exit.Failed || !strings.Contains(down.err, "the clients of broker 2 are missing") ||
			shown.Complete || len(shown.MissingBrokers) != 1 || len(shown.Applications) == 0 {
			t.Errorf("with a broker that is down: %+v", down)
		}
	})
}

func TestQueueWorkerIsOneApplication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useCluster(t, simulator.Topic("jobs", 1))
		succeedLine(t, "a\n", "produce jobs")
		succeedLine(t, "", "consume jobs --queue workers --from-beginning --max-messages 1")
		got := summaries(decode[cluster.ShownClients](t, "clients", "--json"))
		got = slices.DeleteFunc(got, func(line string) bool { return !strings.HasPrefix(line, "ANONYMOUS gracchus") })
		if want := []string{"ANONYMOUS gracchus writes jobs reads jobs"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestClientsNeedsDescribeOnTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useCluster(t, simulator.User("root", "secret"), simulator.User("ops", "secret"), simulator.Topic("orders", 1),
			simulator.Property("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"), simulator.Property("super.users", "User:root"))
		as := func(user, line string) []string {
			jaas := fmt.Sprintf(`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password="secret";`, user)
			file := writeClientFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", jaas)
			return append(strings.Fields(line), "-b", firstBroker, "--command-config", file)
		}
		produceWith(t, newTestClient(t, firstBroker, "shop", kgo.SASL(plain.Auth{User: "root", Pass: "secret"}.AsMechanism())), "orders")

		refused(t, exit.Denied, "needs the right Describe on the cluster", as("ops", "clients")...)
		succeed(t, "", as("root", "acl add --allow-principal User:ops --cluster --operation Describe")...)
		got := summaries(decode[cluster.ShownClients](t, as("ops", "clients --json --user User:root")...))
		if want := []string{"root gracchus", "root shop hidden"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		refused(t, exit.Denied, "topic orders", as("ops", "clients --topic orders")...)
	})
}
