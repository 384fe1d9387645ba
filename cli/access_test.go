package cli

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// useOpenCluster starts two brokers with allow.everyone.if.no.acl.found. They log in to each other as "broker", and the
// commands as "me". Neither is a super user, which simulator.Start cannot do.
func useOpenCluster(t *testing.T, properties ...string) {
	t.Helper()
	const module = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	t.Setenv(connect.FileVariable, writeClientFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
		"sasl.jaas.config="+module+`username="me" password="m";`))
	startAroundEmbedded(t, useHost(t), []string{"a", "a"}, append(properties,
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT", "inter.broker.listener.name=PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.plaintext.plain.sasl.jaas.config="+module+`username="broker" password="b" user_broker="b" user_me="m";`,
		"authorizer.class.name="+aclAuthorizer, "allow.everyone.if.no.acl.found=true", "gracchus.shutdown.linger.ms=0")...)
}

// tells fails the test unless a command has an exit code, and some texts in its error output.
func (r result) tells(t *testing.T, code int, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if r.code != code || !strings.Contains(r.err, part) {
			t.Fatalf("exit code %d, want %d and %q: %s", r.code, code, part, r.err)
		}
	}
}

func TestLockouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useOpenCluster(t)
		command := func(line string) result { return run(t, "", strings.Fields(line)...) }
		both := []string{
			"warning: this locks out the brokers: User:broker loses ClusterAction", "an ACL that allows User:broker ClusterAction on the cluster",
			"warning: this locks you out: User:me loses Alter", "--yes",
		}
		const file = "acls: {User:monitor: [{cluster: true, allow: [Describe]}]}"
		run(t, file, "apply", "-").tells(t, 0, both...)
		run(t, file, "apply", "-", "--execute").tells(t, exit.Failed, both...)
		const add = "acl add --allow-principal User:monitor --cluster --operation Describe"
		stopped := command(add)
		stopped.tells(t, exit.Failed, both...)
		expect(t, "", "", "acl", "list")

		_, remedy, _ := strings.Cut(stopped.err, "run this first: gracchus ")
		remedy, _, _ = strings.Cut(remedy, "\n")
		succeedLine(t, "", remedy)
		succeedLine(t, "", add)
		succeedLine(t, "", "topic create orders --replication-factor 2 --config min.insync.replicas=2")
		succeedLine(t, "a\n", "produce orders")

		run(t, "acls: {User:broker: []}", "apply", "-", "--execute").tells(t, exit.Failed, "locks out the brokers", "--yes")
		run(t, "acls: {User:me: []}", "apply", "-", "--execute").tells(t, exit.Failed, "locks you out", "--yes")
		command("acl add --deny-principal User:* --cluster --operation Alter").tells(t, exit.Failed, "locks you out", "a Deny wins")
		command("acl remove --allow-principal User:broker --cluster").tells(t, 0, "locks out the brokers") // a script may admit them again
		command("acl remove --allow-principal User:me --cluster").tells(t, exit.Failed, "locks you out", "--yes")
		succeedLine(t, "", "acl add --allow-principal User:next --cluster --operation Alter")
		command("acl remove --allow-principal User:me --cluster").tells(t, 0, "locks you out") // a script may resign
	})
}

func TestACLsForNetworks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useOpenCluster(t)
		succeedLine(t, "", "topic create orders")
		const allow = "--allow-principal User:me --topic orders --allow-host "
		const deny = "--deny-principal User:* --topic orders --operation Write --deny-host "
		change := func(line string) {
			t.Helper()
			if got := succeedLine(t, "", "acl "+line); strings.Contains(got.err, "network") {
				t.Errorf("%s: %s", line, got.err)
			}
			settle() // the other broker applies the change
		}
		change("add " + allow + "10.0.0.0/8")
		run(t, "a\n", "produce", "orders").tells(t, exit.Denied, "orders")
		change("add " + allow + "127.0.0.0/8")
		succeedLine(t, "a\n", "produce orders")
		change("add " + deny + "127.0.0.0/16")
		run(t, "a\n", "produce", "orders").tells(t, exit.Denied, "orders")
		refused(t, exit.NotFound, "", strings.Fields("acl remove "+deny+"127.0.0.1")...) // a filter compares the text
		change("remove " + deny + "127.0.0.0/16")
		succeedLine(t, "a\n", "produce orders")

		before := succeedLine(t, "", "acl list").out
		refused(t, exit.Usage, "from 0 to 32", strings.Fields("acl add --allow-principal User:x "+deny+"127.0.0.0/33")...)
		expect(t, before, "", "acl", "list")
	})
}

func TestACLsWithoutEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, "authorizer.class.name="+aclAuthorizer)
		const onCluster = "warning: Read, Write, Delete have no effect on the cluster"
		mistakes := map[string]string{
			"--allow-principal User:a --topic orders-*":                       "warning: a * is a wildcard only as the whole",
			"--allow-principal user:x --topic orders":                         `warning: the principal "user:x" matches no client`,
			"--deny-principal User:b --deny-host example.com --topic orders":  `warning: the host "example.com" matches no client`,
			"--deny-principal User:c --cluster --operation Read,Write,Delete": onCluster,
		}
		run(t, "acls: {User:c: [{cluster: true, deny: [Read, Write, Delete]}]}", "apply", "-").tells(t, 0, onCluster, "the topic *")
		const several = "--deny-principal user:y --deny-host example.com --topic * --resource-pattern-type prefixed"
		succeedLine(t, "", "acl add "+several).tells(t, 0, "the principal", "the host", "no wildcard as a prefix")
		succeedLine(t, "", "acl remove "+several)
		for flags, warning := range mistakes {
			succeedLine(t, "", "acl add "+flags).tells(t, 0, warning)
		}
		again := run(t, succeedLine(t, "", "apply --export").out, "apply", "-", "--execute")
		for flags, warning := range mistakes {
			again.tells(t, 0, warning, "is as the file says")
			succeedLine(t, "", "acl remove "+flags)
		}
		expect(t, "", "", "acl", "list")
	})
}

func TestWarningsForUsersAndQuotas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		server := " --bootstrap-server " + firstBroker
		if got := succeedLine(t, "secret", "user add alice --mechanism SCRAM-SHA-256"+server); got.err != "" {
			t.Errorf("a new user gets warnings: %s", got.err)
		}
		succeedLine(t, "other", "user add alice"+server).tells(t, 0, "warning: the password of alice for SCRAM-SHA-256 stays valid")
		succeedLine(t, "secret", "user add User:bob"+server).tells(t, 0, "write the plain name")
		succeedLine(t, "", "user delete alice"+server).tells(t, 0, "cannot connect again")

		warnings := []string{`warning: the quota is only for the user with exactly the name "User:alice"`, "0 does not mean that there is no limit"}
		run(t, "quotas: [{user: 'User:alice', config: {producer_byte_rate: 0}}]", "apply", "-").tells(t, 0, warnings...)
		succeedLine(t, "", "config alter user User:alice --add-config producer_byte_rate=0").tells(t, 0, warnings...)
		succeedLine(t, "", "config alter user alice --delete-config producer_bytes_rate").tells(t, 0, `has no quota "producer_bytes_rate"`)
	})
}

// Kafka 3.9 has stored the ACL.
func TestDoctorFindsMalformedNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useBroker(t, "authorizer.class.name="+aclAuthorizer)
		stored := acl.DenyAllWrites("orders")
		stored.Host = "10.0.0.0/33"
		if err := c.Nodes[0].Broker().Parts().ACLs.Create(t.Context(), []acl.Binding{stored})[0]; err != nil {
			t.Fatal(err)
		}
		wantParts(t, doctorFinds(t, diagnose.CheckMalformedNetworkACLs)[0].Affected[0], "10.0.0.0/33")
		succeedLine(t, "", "acl remove --deny-principal User:* --deny-host 10.0.0.0/33 --topic orders")
		expect(t, "", "", "acl", "list")
	})
}
