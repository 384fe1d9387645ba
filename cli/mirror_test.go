package cli

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/internal/java/jaas"
)

func TestMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useMirrorSource(t).start(newSite)
		succeedLine(t, "a\nb\n", "produce orders -b "+oldSite)
		succeedLine(t, "", "relay create timers --route orders=# --failed-topic audit -b "+oldSite)
		succeedLine(t, "", "topic create audit")
		refuse := func(code int, message, line string) {
			t.Helper()
			if got := run(t, "", strings.Fields(line)...); got.code != code || !strings.Contains(got.out+got.err, message) {
				t.Errorf("%s: got %+v, want %d and %q", line, got, code, message)
			}
		}
		refuse(exit.Usage, "cannot be the name", "mirror create ../old --topics .*")
		refuse(exit.Usage, "regular expression", "mirror create old --topics *")
		refuse(exit.Failed, "has no file", "mirror create odl --topics .*")
		refuse(exit.Failed, "names no broker", "mirror create empty --topics .*")
		refuse(exit.NotFound, "no topic of the source matches", "mirror create old --topics order")
		refuse(exit.Failed, "1 running broker", "mirror create old --topics orders -r 3")
		refuse(exit.Failed, "retention.m", "mirror create old --topics orders --config retention.m=1")
		refuse(exit.Exists, "will not be copied: audit", "mirror create old --topics .*")
		refuse(exit.NotFound, "mirror old does not exist", "mirror promote old")

		for _, line := range []string{"mirror create old --topics .* --yes", "mirror create old --topics .*"} {
			got := succeedLine(t, "", line)
			wantParts(t, got.out+got.err, "mirror old copies 1 topic: orders", "audit: conflict", "timers: skipped")
		}
		expect(t, "old\torders\t0\tfollowing\t2\t2\t0\t0\n", "", "mirror", "describe")
		refuse(exit.Failures, "audit: conflict", "doctor")
		refuse(exit.Failures, "The lag is 0 records and ", "doctor")
		wantParts(t, succeedLine(t, "", "mirror describe").err, "The lag is 0 records and ")
		wantParts(t, succeedLine(t, "", "mirror describe --json").out, `"percentCopied": 100`, `"secondsLeft": 0`)
		if exported := succeedLine(t, "", "apply --export"); strings.Contains(exported.out+exported.err, "gracchus.mirror") {
			t.Errorf("%+v", exported)
		}
		refuse(exit.Failed, "still has topics that follow: orders", "mirror delete old")
		refuse(exit.NotFound, "to the mirror old", "produce new")
		refuse(exit.Failed, "trim it at the source", "topic trim orders --empty")
		refuse(exit.Failed, "Add --yes", "mirror failover old")
		refuse(exit.NotFound, "no topic of mirror old matches", "mirror failover old --topics= --yes")
		refuse(exit.Failed, "audit: conflict", "mirror promote old --still 0s --wait 1ms")

		for range 2 {
			expect(t, "promoted 1 topic of mirror old (orders)\n", "", "mirror", "promote", "old", "--topics", "orders", "--still", "0s")
		}
		succeedLine(t, "c\n", "produce orders")
		succeedLine(t, "late\n", "produce orders -b "+oldSite)
		refuse(exit.Failed, "only the source has 1 offset", "mirror promote old --topics orders")
		refuse(exit.Failures, "only the source has 1 offset", "doctor")
		expect(t, "deleted mirror old\n", "", "mirror", "delete", "old")
		expect(t, "[]\n", "", "mirror", "describe", "--json")
		expect(t, "a\nb\nc\n", "", "consume", "orders", "--exit")
	})
}

func TestMirrorRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useMirrorSource(t).start(newSite,
			"listeners=SASL_PLAINTEXT://"+newSite, "security.inter.broker.protocol=SASL_PLAINTEXT",
			"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
			"listener.name.sasl_plaintext.plain.sasl.jaas.config="+jaas.Plain+
				` required username="root" password="secret" user_root="secret" user_app="secret";`,
			"authorizer.class.name="+aclAuthorizer, "super.users=User:root")
		as := func(user, line string) []string {
			return append(strings.Fields(line), "--command-config", writeClientFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
				`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="`+user+`" password="secret";`))
		}
		allow := func(what string) { succeed(t, "", as("root", "acl add --allow-principal User:app "+what)...) }
		succeed(t, "", as("root", "mirror create old --topics .*")...)
		refused(t, exit.Denied, "DescribeConfigs on the cluster", as("app", "mirror describe")...)
		allow("--cluster --operation AlterConfigs")
		allow("--topic orders --operation All")
		expect(t, "old\torders\t0\tfollowing\t0\t0\t0\t0\n", "", as("app", "mirror describe")...)
		for _, line := range []string{"mirror create empty --topics .*", "mirror failover old --yes", "config alter broker --default --add-config gracchus.mirror.old.topics=x"} {
			refused(t, exit.Denied, "", as("app", line)...)
		}
		allow("--cluster --operation Alter")
		refused(t, exit.Denied, "topic audit", as("app", "mirror failover old --yes")...)
		succeed(t, "", as("app", "mirror failover old --topics orders --yes")...)
	})
}
