package cli

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/brokertest"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/group"
	"github.com/gracchus-mq/gracchus/cli/token"
	"github.com/gracchus-mq/gracchus/cli/user"
)

func TestTrim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		mustRun(t, "topic", "create", "orders", "--partitions", "2", "--config", "retention.ms=-1")
		var records string
		for day := 1; day <= 5; day++ {
			records += fmt.Sprintf(`{"value":"%d","timestamp":"2026-01-0%dT00:00:00Z"}`+"\n", day, day)
		}
		expect(t, "", records, "produce", "orders", "--partition", "0", "--format", "json")
		expect(t, "", "new\n", "produce", "orders", "--partition", "1")
		trim := func(args string) []string { return strings.Fields("topic trim " + args) }

		expect(t, "orders\t0\t0\t5\t5\t5\norders\t1\t0\t1\t1\t1\n", "", trim("orders --empty")...)
		refused(t, exit.NotFound, "partition 1 of topic orders ends at offset 1", trim("orders --to-offset 2 --execute")...)
		refused(t, exit.NotFound, "has no partition 2", trim("orders -p 0,2 --empty --execute")...)
		expect(t, "orders\t0\t0\t1\t5\t1\n", "", trim("orders -p 0 --to-offset 1 --execute")...) // so nothing was deleted before
		expect(t, "orders\t0\t1\t1\t5\t0\n", "", trim("orders -p 0 --to-offset 0 --execute")...)
		expect(t, "orders\t0\t1\t3\t5\t2\norders\t1\t0\t0\t1\t0\n", "", trim("orders --to-datetime 2026-01-04 --execute")...)
		expect(t, "4\n5\n", "", "consume", "orders", "--partition", "0", "--exit")
		expect(t, "orders\t0\t3\t5\t5\t2\n", "", trim("orders -p 0 --to-datetime 2026-01-06")...)
		got := decode[[]admin.TrimmedPartition](t, trim("orders --empty --execute --json")...)
		if len(got) != 2 || got[0] != (admin.TrimmedPartition{Topic: "orders", Partition: 0, StartOffset: 3, NewStartOffset: 5, EndOffset: 5, Records: 2, Trimmed: true}) {
			t.Errorf("as JSON: %+v", got)
		}
		expect(t, "", "", "consume", "orders", "--exit")

		mustRun(t, "topic", "create", "prices", "--config", "cleanup.policy=compact")
		mustRun(t, "relay", "create", "in", "--route", "out=#")
		refused(t, exit.Failed, "cleanup.policy=compact", trim("prices --empty")...)
		refused(t, exit.Failed, "relay topic", trim("in --empty")...)
		refused(t, exit.NotFound, "there is no topic other", trim("other --empty")...)
		refused(t, exit.Usage, "needs the name of a topic", "topic", "trim", "", "--empty")
		for _, args := range []string{"orders", "orders --empty --to-offset 1", "orders --to-offset -1", "orders --empty=false", "orders --to-datetime soon", "orders --to-datetime="} {
			refused(t, exit.Usage, "--", trim(args+" --execute")...)
		}
	})
}

func TestLagAndDeletionOfOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		mustRun(t, "topic", "create", "orders", "old", "--partitions", "2")
		mustRun(t, "group", "create-queue", "workers", "--topic", "old")
		expect(t, "", "a\nb\nc\n", "produce", "orders", "--partition", "1")
		expect(t, "", "a\nb\n", "produce", "old", "--partition", "0")
		mustRun(t, "group", "reset-offsets", "billing", "--topic", "orders", "--topic", "old", "--to-earliest", "--execute")
		awaitExactly(t, "billing\tEmpty\t-\t5\nworkers\tEmpty\tshare\t2\n", "group", "list", "--lag")
		if got := decode[[]group.Listed](t, "group", "list", "--json"); len(got) != 2 || got[0].Lag == nil || *got[0].Lag != 5 {
			t.Errorf("as JSON: %+v", got)
		}
		remove := func(args string) []string { return strings.Fields("group delete-offsets " + args) }
		refused(t, exit.NotFound, "no such offsets for topic other", remove("billing --topic old --topic other")...)
		refused(t, exit.NotFound, "no offset for partition 7", remove("billing --topic old:0,7")...)
		refused(t, exit.NotFound, "there is no group nobody", remove("nobody --all-topics")...)
		refused(t, exit.Usage, "--all-topics=false", remove("billing --all-topics=false")...)
		refused(t, exit.Usage, "both whole and with partitions", remove("billing --topic old --topic old:0")...)
		expect(t, "old\t0\t0\n", "", remove("billing --topic old:0")...)
		refused(t, exit.Failed, "only whole topics", remove("workers --topic old:0")...)
		expect(t, "old\t0\t0\nold\t1\t0\n", "", remove("workers --topic old")...)
		awaitExactly(t, "billing\tEmpty\t-\t3\nworkers\tEmpty\tshare\t0\n", "group", "list", "--lag")
		if got := decode[[]group.DeletedOffset](t, remove("billing --all-topics --json")...); len(got) != 3 || got[0].Topic != "old" || got[0].Partition != 1 {
			t.Errorf("as JSON: %+v", got)
		}
	})
}

func TestUsersAndTokensFromAnotherMachine(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "")
	t.Chdir(t.TempDir()) // a command that used ZooKeeper would write here
	c := brokertest.Start(t, brokertest.User("admin", "secret"), brokertest.Property("delegation.token.secret.key", "key"))
	admin, alice := scramProperties(t, `username="admin" password="secret"`), scramProperties(t, `username="alice" password="second"`)
	as := func(file, args string) []string {
		return append(strings.Fields(args), "--bootstrap-server", c.Addr, "--command-config", file)
	}
	place := " in the cluster of " + c.Addr + "\n"
	expect(t, "added user alice for SCRAM-SHA-512"+place, "first\n", as(admin, "user add alice")...)
	expect(t, "changed the password of user alice for SCRAM-SHA-512"+place, "second\n", as(admin, "user add alice")...)
	expect(t, "added user alice for SCRAM-SHA-256"+place, "other\n", as(admin, "user add alice --mechanism SCRAM-SHA-256 --iterations 5000")...)
	awaitExactly(t, "", as(alice, "topic list")...)
	if got := decode[[]user.Listed](t, as(admin, "user list --json")...); len(got) < 3 || got[len(got)-2] != (user.Listed{Name: "alice", Mechanism: "SCRAM-SHA-256", Iterations: 5000, Error: ""}) {
		t.Errorf("as JSON: %+v", got)
	}
	refused(t, exit.Usage, "give either", as(admin, "user list server.properties")...)

	token := decode[token.Shown](t, as(alice, "token create --lifetime 2d --renewer User:admin --json")...)
	if token.Owner != "User:alice" || len(token.HMAC) != 88 {
		t.Errorf("the token: %+v", token)
	}
	bearer := scramProperties(t, fmt.Sprintf(`username=%q password=%q tokenauth="true"`, token.ID, token.HMAC))
	awaitExactly(t, "", as(bearer, "topic list")...)
	refused(t, exit.Denied, "not with a token", as(bearer, "token create")...)
	if listed := mustRun(t, as(alice, "token list --json")...); !strings.Contains(listed, token.ID) || strings.Contains(listed, "hmac") {
		t.Errorf("the list: %s", listed)
	}
	mustRun(t, as(admin, "token renew "+token.ID)...)
	mustRun(t, as(alice, "token expire "+token.ID)...)
	awaitExactly(t, "", as(alice, "token list")...)
	refused(t, exit.NotFound, "there is no token", as(alice, "token renew "+token.ID)...)

	expect(t, "deleted user alice for SCRAM-SHA-256 and SCRAM-SHA-512"+place, "", as(admin, "user delete alice")...)
	refused(t, exit.NotFound, "there is no user alice", as(admin, "user delete alice")...)
}
