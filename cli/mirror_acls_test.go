package cli

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

func TestMirrorACLs(t *testing.T) {
	for _, command := range []string{"failover", "promote --still 0s"} {
		t.Run(command, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { copyACLsUntil(t, command) })
		})
	}
}

func copyACLsUntil(t *testing.T, command string) {
	s := useSites(t)
	s.start(oldSite, "authorizer.class.name="+aclAuthorizer, "super.users=User:ANONYMOUS", "gracchus.create.topics=orders")
	s.start(newSite, "authorizer.class.name="+aclAuthorizer, "super.users=User:ANONYMOUS")
	succeedLine(t, "", "acl add --deny-principal User:* --topic orders --operation Delete -b "+oldSite)
	succeedLine(t, "", "acl add --allow-principal User:app --allow-principal User:broker --topic * --operation Read")
	succeedLine(t, "", "acl add --allow-principal User:broker --cluster --operation ClusterAction")

	const create = "mirror create old --topics orders --acls"
	want := "to remove: Allow Read for User:app from * on Literal Topic *\nto add: Deny Delete for User:* from * on Literal Topic orders\n"
	if got := run(t, "", strings.Fields(create)...); got.code != exit.Exists || got.out != want {
		t.Errorf("%+v", got)
	}
	succeedLine(t, "", create+" --yes")
	if got := succeedLine(t, "", "acl list").out; strings.Contains(got, "User:app") || strings.Count(got, "\n") != 3 {
		t.Error(got)
	}
	s.writeSource("new", "bootstrap.servers="+newSite)
	refused(t, exit.Failed, "undo each other", strings.Fields("mirror create new --topics orders --acls --yes -b "+oldSite)...)
	wantParts(t, succeedLine(t, "", "mirror "+command+" old --yes").err, "stops copying the ACLs")
	refused(t, exit.Failed, "has promoted topics", strings.Fields(create+" --yes")...)

	const fence = "acl add --deny-principal User:* --topic orders --operation Write"
	succeedLine(t, "", fence+" -b "+oldSite)
	succeedLine(t, "", fence)
	for line, want := range map[string]string{
		"mirror follow old --discard --yes":                                    "the source's topic is fenced",
		"mirror promote old --fence " + filepath.Join(s.dir, "old.properties"): "gracchus: an ACL of this cluster denies all users Write",
	} {
		if got := run(t, "", strings.Fields(line)...); got.code != exit.Failed || !strings.Contains(got.err, want) {
			t.Errorf("%s: %+v", line, got)
		}
	}
}

func TestMirrorCopiesACLsAgainAfterFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := useSites(t)
		s.start(oldSite, "authorizer.class.name="+aclAuthorizer, "super.users=User:ANONYMOUS", "gracchus.create.topics=orders,audit")
		s.start(newSite, "authorizer.class.name="+aclAuthorizer, "super.users=User:ANONYMOUS")
		succeedLine(t, "", "acl add --allow-principal User:first --topic orders --operation Read -b "+oldSite)
		succeedLine(t, "", "mirror create old --topics .* --acls --yes")
		wantSaid := func(want string) {
			t.Helper()
			wantParts(t, succeedLine(t, "", "mirror describe old").err, want)
			wantParts(t, run(t, "", "doctor").out, want)
		}

		succeedLine(t, "", "mirror failover old --topics orders --yes")
		wantSaid("Mirror old copies no ACLs since a switch")
		succeedLine(t, "lost\n", "produce orders")
		succeedLine(t, "", "acl add --allow-principal User:local --topic orders --operation Read")
		succeedLine(t, "", "acl add --allow-principal User:second --topic orders --operation Read -b "+oldSite)
		const fence = " --deny-principal User:* --topic audit --operation Write --yes -b " + oldSite
		succeedLine(t, "", "acl add"+fence)
		wantParts(t, succeedLine(t, "", "mirror follow old --topics orders --discard --yes").err, "still copies no ACLs", "as a fence does")
		succeedLine(t, "", "acl remove"+fence)
		wantParts(t, succeedLine(t, "", "mirror follow old").err, "still copies no ACLs", "Add --yes")
		wantSaid("a switch has paused their copy, but no topic is promoted")

		wantParts(t, succeedLine(t, "", "mirror follow old --yes").out, "to remove: Allow Read for User:local")
		time.Sleep(10 * time.Second) // simulated; the mirror compares the ACLs every 5 seconds
		if got := succeedLine(t, "", "acl list").out; strings.Contains(got, "User:local") || !strings.Contains(got, "User:second") {
			t.Error(got)
		}

		succeedLine(t, "", "mirror failover old --topics orders --yes")
		succeedLine(t, "", "mirror create old --topics .*")
		succeedLine(t, "", "mirror follow old --topics orders --yes")
		wantSaid("Mirror old copies no ACLs.")
	})
}
