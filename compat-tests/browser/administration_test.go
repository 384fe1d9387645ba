package browser

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// securedBroker has ACLs, and the user alice, who may look at everything but messages.
type securedBroker struct {
	address, audit string
}

func startSecuredBroker(t *testing.T) (securedBroker, *tab) {
	harness.Fetch(t, "chromium")
	free := func() string { return fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t)) }
	s, console := securedBroker{address: free(), audit: filepath.Join(t.TempDir(), "audit.log")}, free()
	listeners := "PLAINTEXT://" + s.address + ",SASL_PLAINTEXT://" + free()
	harness.StartGracchus(t, harness.Options{Properties: []string{
		"listeners=" + listeners, "advertised.listeners=" + listeners, "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`,
		"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS", "gracchus.audit.log.file=" + s.audit,
		"metrics.listener=" + console, "metrics.listener.console.actions=true", "gracchus.cluster.name=production-eu",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
		"gracchus.remote.url=file://" + t.TempDir(), "rlmm.config.remote.log.metadata.topic.num.partitions=1",
	}})
	s.run(t, "acl add --allow-principal User:alice --cluster --topic * --group * --operation Describe --operation DescribeConfigs")
	b := openBrowser(t, "http://"+console)
	b.open(t, "/login")
	b.says(t, "production-eu")
	b.inspectLooks(t, "login")
	b.press(t, "Log in", "user", "alice", "password", "secret")
	b.says(t, "Log out")
	return s, b
}

// run runs a command as a super user.
func (s securedBroker) run(t *testing.T, command string) string {
	t.Helper()
	return harness.Run(t, time.Minute, exec.Command(harness.Binary(t), append(strings.Fields(command), "-b", s.address)...))
}

// says waits for the next page, and checks that it has a text.
func (b *tab) says(t *testing.T, text string) {
	t.Helper()
	b.waitFor(t, `!window.left && document.readyState == "complete"`)
	if got := evaluate[string](t, b, "document.body.innerText"); !strings.Contains(got, text) {
		t.Fatalf("the page does not say %q but\n%s", text, got)
	}
}

// action is a way through a dialog.
type action struct {
	name, picture    string // picture tells actions with the same name apart
	right            string // flags of "acl add"
	page, link       string
	fields           []string
	preview          string // a text on it
	button, confirm  string
	command, differs string // the action adds this text to the command's output, or removes it
}

const (
	alterCluster = "--cluster --operation Alter"
	alterConfigs = "--cluster --operation AlterConfigs"
)

var actions = []action{
	{name: "edit-setting", picture: "-topic", right: "--topic events --operation AlterConfigs", page: "/configuration?topic=events", link: "Edit retention.ms", fields: []string{"value", "86400000"},
		preview: "deletes older records", button: "Change the setting", confirm: "events", command: "config describe topic events", differs: "86400000"},
	{name: "edit-setting", picture: "-queue", right: "--group workers --operation AlterConfigs", page: "/configuration?queue=workers", link: "Edit share.record.lock.duration.ms", fields: []string{"value", "45000"},
		preview: "45000", button: "Change the setting", command: "group config workers", differs: "45000"},
	{name: "edit-setting", picture: "-broker", right: alterConfigs, page: "/configuration?q=cleaner", link: "Edit log.cleaner.backoff.ms", fields: []string{"value", "12345"},
		preview: "15000", button: "Change the setting", command: "config describe broker", differs: "12345"},
	{name: "add-partitions", right: "--topic orders --operation Alter", page: "/topic?name=orders", link: "Add partitions", fields: []string{"partitions", "5"},
		preview: "out of order", button: "Add 2 partitions", confirm: "orders", command: "topic list", differs: "orders\t5"},
	{name: "delete-records", right: "--topic orders --operation Delete", page: "/topic?name=orders", link: "Delete records", fields: []string{"which", "Before an offset", "value", "7", "partition", "1"},
		preview: "queue workers has not finished", button: "Delete 7 records", confirm: "orders", command: "topic trim orders --empty", differs: "orders\t1\t7\t"},
	{name: "delete-group", right: "--group * --operation Delete", page: query("/group", "id", evil), link: "Delete the group",
		preview: "orders", button: "Delete the group", confirm: evil, command: "group list", differs: evil},
	{name: "delete-topic", right: "--topic orders --operation Delete", page: "/topic?name=orders", link: "Delete the topic",
		preview: "unfinished records", button: "Delete the topic", confirm: "orders", command: "topic list", differs: "orders"},
	{name: "delete-group", picture: "-queue", right: "--group workers --operation Delete", page: "/queue?id=workers", link: "Delete the queue",
		preview: "forgets which jobs", button: "Delete the queue", confirm: "workers", command: "group list", differs: "workers"},
	{name: "create-queue", right: "--group mailers --topic mails --topic dlq.mailers --operation All", page: "/queues", link: "Create a queue",
		fields:  []string{"name", "mailers", "topics", "mails", "retry", "1s, 10s, 1m, 10m, 1h", "letters", "copy", "ttl", "7d"},
		preview: "rises from 5 to 6", button: "Create the queue", command: "group list", differs: "mailers"},
	{name: "create-relay", right: "--topic mails --topic mails.in --topic mails.in.failed --operation All", page: "/relays", link: "Create a relay topic",
		fields:  []string{"name", "mails.in", "routes", "mails=#", "delay", "30s"},
		preview: "mails.in.failed", button: "Create the relay topic", command: "topic list", differs: "mails.in"},
	{name: "add-acls", right: alterCluster, page: "/acls", link: "Add ACLs", fields: []string{"principal", "User:" + evil, "name", "shop.", "match", "Names that begin with it", "operation", "Producer"},
		preview: "Write", button: "Add 3 ACLs", command: "acl list", differs: "CREATE"},
	{name: "remove-acl", right: alterCluster, page: "/acls?q=Create", link: "Remove",
		preview: "shop.", button: "Remove the ACL", confirm: "User:" + evil, command: "acl list", differs: "CREATE"},
	{name: "remove-acls", right: alterCluster, page: "/acls?q=shop.", link: "Remove all of this user",
		preview: "shop.", button: "Remove 2 ACLs", confirm: "User:" + evil, command: "acl list", differs: "shop."},
	{name: "add-user", right: alterCluster, page: "/users", link: "Add a user", fields: []string{"name", evil, "password", "hush", "again", "hush"},
		preview: "SCRAM-SHA-512", button: "Add the user", command: "user list", differs: evil},
	{name: "change-password", right: alterCluster, page: "/users", link: "Change password", fields: []string{"password", "hush2", "again", "hush2"},
		preview: "cannot connect again", button: "Change the password", confirm: evil},
	{name: "delete-user", right: alterCluster, page: "/users", link: "Delete",
		preview: "SCRAM-SHA-512", button: "Delete the user", confirm: evil, command: "user list", differs: evil},
	{name: "add-quotas", right: alterConfigs, page: "/quotas", link: "Add quotas", fields: []string{"user", "bob", "producer_byte_rate", "1048576"},
		preview: "user bob", button: "Change the quotas", command: "config describe user", differs: "1048576"},
	{name: "edit-quotas", right: alterConfigs, page: "/quotas", link: "Edit", fields: []string{"consumer_byte_rate", "2097152"},
		preview: "2097152", button: "Change the quotas", command: "config describe user", differs: "2097152"},
	{name: "remove-quotas", right: alterConfigs, page: "/quotas", link: "Remove",
		preview: "1048576", button: "Remove the quotas", confirm: "user bob", command: "config describe user", differs: "bob"},
}

// linkAddress returns where a link of the page leads, or "" if there is none.
func (b *tab) linkAddress(t *testing.T, title string) string {
	t.Helper()
	return evaluate[string](t, b, fmt.Sprintf(`[...document.links].find(e => (e.ariaLabel ?? e.textContent.trim()) == %q)?.getAttribute("href") ?? ""`, title))
}

// walk goes through the dialog, and inspects each page before the result.
func (a action) walk(t *testing.T, b *tab) {
	t.Helper()
	visit := func(step string) { b.inspectLooks(t, a.name+a.picture+"-"+step) }
	b.open(t, a.page)
	visit("from")
	b.press(t, a.link)
	b.says(t, "In the cluster production-eu")
	if a.fields != nil {
		visit("form")
		b.press(t, "Preview", a.fields...)
	}
	b.says(t, a.preview)
	visit("preview")
	if a.confirm != "" {
		b.press(t, a.button, "confirmation", a.confirm)
	} else {
		b.press(t, a.button)
	}
}

// Without its right, an action has no button, and its address is refused. With the right it works. The audit log has both attempts.
func TestAdministration(t *testing.T) {
	s, b := startSecuredBroker(t)
	fill(t.Context(), t, s.address)
	s.run(t, "topic create events --tiered --local-retention 1h --config retention.ms=-1")
	s.run(t, "group create-queue workers --topic orders")
	for _, p := range []struct{ name, path, text string }{
		{"tiered", "/topic?name=events", "604800000 (7"}, // a default that DescribeConfigs leaves out
		{"rights", "/rights", "Describe, DescribeConfigs"},
		{"rights-super", "/rights?principal=ANONYMOUS", "is a super user"},
		{"viewer-cluster", "/", "Throughput"},
		{"viewer-queue", "/queue?id=workers", "Unacknowledged"},
	} {
		b.open(t, p.path)
		b.says(t, p.text)
		b.inspectLooks(t, p.name)
	}
	audit := func() string {
		lines, _ := os.ReadFile(s.audit) // the callers wait for a line
		return string(lines)
	}
	for _, a := range actions {
		t.Run(a.name+a.picture, func(t *testing.T) {
			state := func() bool { return a.command != "" && strings.Contains(s.run(t, a.command), a.differs) }
			before, logged := state(), len(audit())
			right := " --allow-principal User:alice " + a.right
			s.run(t, "acl add"+right)
			b.open(t, a.page)
			address := b.linkAddress(t, a.link)
			s.run(t, "acl remove --yes"+right)
			b.open(t, a.page)
			if address == "" || b.linkAddress(t, a.link) != "" {
				t.Fatalf("with the right the button leads to %q, and without it to %q", address, b.linkAddress(t, a.link))
			}
			b.open(t, address)
			b.says(t, "The ACLs do not allow this. User:alice needs")
			if state() != before {
				t.Fatal("the action has worked without its right")
			}
			b.inspect(t, "refused-"+a.name+a.picture)

			s.run(t, "acl add"+right)
			defer s.run(t, "acl remove --yes"+right)
			a.walk(t, b)
			b.says(t, "Show the")
			for _, result := range []string{"has failed", "has changed the cluster"} {
				line := result + `" action=` + a.name + " user=User:alice"
				poll.Every(50*time.Millisecond).Until(t, line, func() bool { return strings.Contains(audit()[logged:], line) })
			}
			if a.command != "" {
				poll.Every(50*time.Millisecond).Until(t, "a change of "+a.command, func() bool { return state() != before })
				return
			}
			for _, login := range [][2]string{{evil, "hush2"}, {"alice", "secret"}} { // only a login shows a password
				b.open(t, "/login")
				b.press(t, "Log in", "user", login[0], "password", login[1])
				b.says(t, "Log out")
			}
		})
	}
	if strings.Contains(audit(), "hush") {
		t.Error("the audit log has a password")
	}
	t.Run("follow", func(t *testing.T) { b.testFollow(t, s) })
}
