package integration

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/console"
)

const withAuthorizer = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer"

func (o *operator) createACLs(b *kadm.ACLBuilder) {
	o.t.Helper()
	o.must(o.admin.CreateACLs(o.t.Context(), b.ResourcePatternType(kadm.ACLPatternLiteral)))
}

func TestRemoveAllACLsOfAUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t, withAuthorizer, "super.users=User:ANONYMOUS"))
		o.open("/actions/add-user").submit("name", "bob", "mechanism", "SCRAM-SHA-256", "password", "hush", "again", "hush").submit()
		o.open("/users").says(200, "bob").omits("Remove its ACLs")
		o.createACLs(kadm.NewACLs().Allow("User:bob", "User:bobby", "User:*").Topics("a").Groups("g").Operations(kadm.OpRead))
		o.open("/users").click("Remove its ACLs").says(200, "This removes 2 ACLs", "“a”", "“g”")
		o.open("/rights?principal=bob").click("Remove its ACLs").says(200, "This removes 2 ACLs")
		o.open("/acls?q=bobby").click("Remove all of this user").says(200, "Remove the ACLs of User:bobby")

		preview := o.open("/users").click("Delete").submit("confirmation", "bob").says(200, "would get its 2 ACLs").click("Remove its ACLs")
		o.createACLs(kadm.NewACLs().Deny("User:bob").Clusters().Operations(kadm.OpAlter))
		preview = preview.submit("confirmation", "User:bob").says(409, "somebody else", "This removes 3 ACLs")
		preview.submit("confirmation", "User:bob").says(200, "has removed 3 ACLs")
		o.logged("action=remove-acls", "allow User:bob Read on topic a")
		o.open("/acls").says(200, "4 ACLs")
		o.open("/actions/remove-acls?principal=User:bob").says(404, "No ACL names")
		o.open("/actions/remove-acls").says(404, "No ACL names")
	})
}

func TestConsoleWarnsBeforeItLocksOutTheBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t, withAuthorizer, "allow.everyone.if.no.acl.found=true"))
		o.startBroker(t, map[string]string{
			"broker.id": "2", "listeners": "PLAINTEXT://second.example:9092", "log.dirs": "/a", "metrics.listener": "off",
			"zookeeper.connect": "broker.example:2181", "authorizer.class.name": strings.Split(withAuthorizer, "=")[1], "allow.everyone.if.no.acl.found": "true",
		})
		settle()
		form := o.open("/actions/add-acls")
		fields := []string{"principal", "User:bob", "permission", "Allow", "host", "*", "type", "Cluster", "operation"}
		form.submit(append(fields, "Describe")...).says(200, "this locks out the brokers: User:ANONYMOUS loses ClusterAction", "this locks you out",
			"run this first: gracchus acl add --cluster", "To confirm")
		form.submit(append(fields, "Read")...).says(400, "Read has no effect on the cluster", "the topic *")
	})
}

func TestStrangersChangeNoAccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		isLocal := true
		o := withActions(startCluster(t, withAuthorizer, "super.users=User:ANONYMOUS"), func(cfg *console.Config) {
			cfg.IsFromOwnHost = func(*http.Request) bool { return isLocal }
		})
		o.createTopic("orders", 1, nil)
		// All visitors without a login share a session, so a stranger could confirm this preview.
		preview := o.open("/actions/add-user").submit("name", "admin", "mechanism", "SCRAM-SHA-256", "password", "hush", "again", "hush")
		isLocal = false
		preview.submit().says(403, "Without a login")
		o.open("/users").says(200, "There are no users").omits("Add a user")
		for _, action := range []string{
			"add-user", "change-password?name=admin", "delete-user?name=admin", "add-acls", "remove-acl", "remove-acls?principal=User:admin",
			"add-quotas", "edit-quotas", "remove-quotas", "edit-setting?broker=1&name=listeners", "edit-setting?name=advertised.listeners",
		} {
			o.open("/actions/"+action).says(403, "This needs a login")
			name, _, _ := strings.Cut(action, "?")
			o.logged("action=" + name + " user=User:ANONYMOUS client=192.0.2.1")
		}
		o.open("/actions/edit-setting?topic=orders&name=retention.ms").says(200, "New value")
		o.open("/actions/create-topic").says(200)
	})
}

func TestOpenConsoleKnowsOtherMachines(t *testing.T) {
	s := startSite(t, "true", "metrics.listener.console.actions", "true")
	const page = "/actions/change-password?name=alice"
	if status, body := s.get(page); status != http.StatusOK {
		t.Errorf("this machine: %d %s", status, text(body))
	}
	if status, body := s.get(page, "X-Forwarded-For", "192.0.2.7"); status != http.StatusForbidden || !strings.Contains(body, "This needs a login") {
		t.Errorf("another machine: %d %s", status, text(body))
	}
	s.logIn("secret")
	if status, body := s.get(page, "X-Forwarded-For", "192.0.2.7"); status != http.StatusOK {
		t.Errorf("another machine with a login: %d %s", status, text(body))
	}
}
