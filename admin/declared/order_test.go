package declared

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/testkit/seeds"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/accessstatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func aclOf(b acl.Binding) admin.ACL {
	return admin.NewACL(admin.ACLFilter{
		ResourceType: kmsg.ACLResourceType(b.Type), ResourcePatternType: kmsg.ACLResourcePatternType(b.Kind), ResourceName: &b.Name,
		Principal: new(b.Principal.String()), Host: &b.Host, Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
	})
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

// randomACLs returns a few ACLs whose patterns often overlap.
func randomACLs(random *rand.Rand, users ...string) (all []admin.ACL) {
	prefix := func(name string) acl.Pattern { return acl.Pattern{Type: acl.Topic, Kind: acl.Prefixed, Name: name} }
	for range random.IntN(6) {
		b := acl.Binding{
			Pattern: pick(random, literal(acl.Topic, acl.Any), prefix("a"), prefix("a"), prefix("ab"), prefix("ab"),
				literal(acl.Topic, "a"), literal(acl.Topic, "ab"), literal(acl.Topic, "abc"), literal(acl.Topic, "b"), acl.TheCluster),
			Entry: acl.Entry{
				Principal: protocol.User(pick(random, users...)), Host: pick(random, acl.Any, acl.Any, "10.0.0.1"),
				Operation:  pick(random, acl.All, acl.Read, acl.Write, acl.Describe),
				Permission: pick(random, acl.Allow, acl.Allow, acl.Deny),
			},
		}
		if b.Type == acl.Cluster {
			b.Operation = pick(random, acl.All, acl.Alter, acl.Describe, acl.ClusterAction)
		}
		all = append(withoutACLs(all, []admin.ACL{aclOf(b)}), aclOf(b))
	}
	return all
}

// decisions returns what a broker with these ACLs allows each client on each resource.
func decisions(open bool, acls []admin.ACL) (all []acl.Operations) {
	snapshot := admin.ACLSnapshot(acl.Policy{AllowUnlisted: open}, acls)
	for _, user := range []string{"x", "y", "other", "nobody"} {
		for _, host := range []string{"10.0.0.1", "10.0.0.2"} {
			subject := snapshot.Subject(protocol.User(user), host)
			all = append(all, subject.Allowed(acl.Cluster, acl.ClusterName))
			for _, topic := range []string{"a", "ab", "abc", "abz", "az", "b", "z"} {
				all = append(all, subject.Allowed(acl.Topic, topic))
			}
		}
	}
	return all
}

// applied returns the ACLs of a broker that has learnt of a step for some of its patterns.
func applied(acls []admin.ACL, s Step, learnt func(acl.Pattern) bool) []admin.ACL {
	isLearnt := func(a admin.ACL) bool { return learnt(a.Binding().Pattern) }
	added := lists.Filter(s.AddACLs, isLearnt)
	return slices.Concat(withoutACLs(acls, slices.Concat(added, lists.Filter(s.RemoveACLs, isLearnt))), added)
}

func describeACLs(all []admin.ACL) (texts []string) {
	for _, a := range all {
		texts = append(texts, a.Describe())
	}
	return texts
}

// What is allowed, or denied, both before and after a run is so at every moment and on every broker. A late broker has any part of a
// step. A run may be interrupted there. The next one begins with that part, and a broker may lack even that unless it waits.
func TestOrderKeepsRights(t *testing.T) {
	from, n := seeds.Walk(t, 1, 1500)
	for seed := from; seed < from+n; seed++ {
		random := rand.New(rand.NewPCG(seed, 0))
		isOpen := random.IntN(2) == 0
		authorizer := admin.Authorizer{HasPolicyAndAuthor: true, Policy: acl.Policy{AllowUnlisted: isOpen}}
		if random.IntN(3) == 0 {
			authorizer = admin.Authorizer{Policy: acl.Policy{AllowUnlisted: true}}
		}
		foreign := randomACLs(random, "other")
		foreign = foreign[:len(foreign)/3]
		present := slices.Concat(foreign, randomACLs(random, "x", "y", acl.Any))
		wanted := slices.Concat(foreign, randomACLs(random, "x", "y", acl.Any))
		wanted = append(wanted, lists.Filter(withoutACLs(present, wanted), func(admin.ACL) bool { return random.IntN(4) == 0 })...)

		first, before, after := present, decisions(isOpen, present), decisions(isOpen, wanted)
		check := func(acls []admin.ACL) {
			for i, now := range decisions(isOpen, acls) {
				if lost, gained := before[i]&after[i]&^now, now&^before[i]&^after[i]; lost != 0 || gained != 0 {
					t.Fatalf("seed %d, open %v: decision %d loses %b and gains %b\nbefore: %q\n   now: %q\n after: %q",
						seed, isOpen, i, lost, gained, describeACLs(first), describeACLs(acls), describeACLs(wanted))
				}
			}
		}
		late := present // the ACLs of a broker that has not learnt of the last step of an interrupted run
		for interrupted := true; interrupted; {
			interrupted = false
			plan := &Plan{
				AddACLs: withoutACLs(wanted, present), RemoveACLs: withoutACLs(present, wanted),
				file: newFile(""), cluster: &Cluster{acls: present, authorizer: authorizer},
			}
			ownGrants := lists.Filter(plan.AddACLs, func(a admin.ACL) bool { return isGrant(a) && random.IntN(4) == 0 })
			for _, s := range plan.Order(ownGrants) {
				if s.Waits {
					late = present
				}
				patterns, _ := groupByPattern(slices.Concat(s.AddACLs, s.RemoveACLs))
				part := func(bits int) func(acl.Pattern) bool {
					return func(p acl.Pattern) bool { return bits>>slices.Index(patterns, p)&1 == 1 }
				}
				all := 1<<len(patterns) - 1
				for bits := range all + 1 {
					check(applied(present, s, part(bits)))
					if !s.Waits {
						check(applied(late, s, part(bits)))
					}
				}
				interrupted = random.IntN(4) == 0
				if interrupted {
					present = applied(present, s, part(random.IntN(all+1)))
					break
				}
				present = applied(present, s, part(all))
			}
		}
		if left := slices.Concat(withoutACLs(present, wanted), withoutACLs(wanted, present)); len(left) > 0 {
			t.Fatalf("seed %d: the runs leave the differences %q", seed, describeACLs(left))
		}
	}
}

// outline returns a line for each step.
func outline(steps []Step) (lines []string) {
	for _, s := range steps {
		var words []string
		for _, t := range s.NewTopics {
			words = append(words, "create "+t.Name)
		}
		for _, t := range s.Settings {
			words = append(words, "set "+t.Name)
		}
		for _, t := range s.Partitions {
			words = append(words, "grow "+t.Name)
		}
		for _, q := range s.Queues {
			words = append(words, "queue "+q.Name)
		}
		for _, q := range s.Starts {
			words = append(words, "start "+q.Name)
		}
		for _, q := range s.Quotas {
			words = append(words, fmt.Sprintf("%s of %s", q.Settings[0].Name, q.Entity))
		}
		for _, a := range s.AddACLs {
			words = append(words, "+"+a.Describe())
		}
		for _, a := range s.RemoveACLs {
			words = append(words, "-"+a.Describe())
		}
		lines = append(lines, strings.Join(words, "; "))
	}
	return lines
}

// clusterWithACLs returns a cluster with the ACLs of a file. The user me is the author.
func clusterWithACLs(t *testing.T, open bool, file string) *Cluster {
	t.Helper()
	author := accessstatus.Client{Principal: "User:me", Host: "10.0.0.1"}
	return &Cluster{
		acls:       NewPlan(parse(t, file), &Cluster{}).AddACLs,
		authorizer: admin.Authorizer{HasPolicyAndAuthor: true, Policy: acl.Policy{AllowUnlisted: open}, Author: author},
	}
}

func expectSteps(t *testing.T, steps []Step, want ...string) {
	t.Helper()
	if got := outline(steps); !slices.Equal(got, want) {
		t.Errorf("the steps are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestOrderOfResources(t *testing.T) {
	c := clusterWithACLs(t, false, "acls: {User:app: [{topic: old, allow: Write}]}")
	c.topics = map[string]presentTopic{"old": {partitions: 1, replicas: 1}}
	plan := NewPlan(parse(t, `
topics: {old: {partitions: 2, config: {segment.ms: 1d}}, plain: , jobs: , urgent: }
queues:
  a: {topics: [jobs], config: {errors.deadletterqueue.topic.name: dlq.a}}
  b: {topics: [old, urgent], config: {gracchus.topic.priority: [urgent]}}
relays: {in: {routes: {jobs: "#"}}}
quotas: [{user: app, config: {producer_byte_rate: 1}}]
acls: {User:app: [{topic: "*", allow: Write}, {topic: plain, deny: Write}]}
`), c)
	steps := plan.Order(nil)
	expectSteps(t, steps,
		"+deny User:app Write on topic plain",
		"create dlq.a; create in.failed; create plain; set old",
		"queue a; queue b",
		"create jobs; grow old",
		"create urgent",
		"create in",
		"start a; start b; producer_byte_rate of user app",
		"+allow User:app Write on topic *",
		"-allow User:app Write on topic old",
	)
	for i, s := range steps {
		if s.Waits != (i > 0) {
			t.Errorf("step %d waits: %v", i, s.Waits)
		}
	}
}

func TestOrderOfQuotas(t *testing.T) {
	rate := map[string]float64{"consumer_byte_rate": 1}
	c := &Cluster{quotas: []admin.Quotas{
		{Entity: admin.QuotaEntity{admin.QuotaUser: "a"}, Values: rate}, {Entity: admin.QuotaEntity{admin.QuotaClient: "c"}, Values: rate},
	}}
	const set = "config: {producer_byte_rate: 1}"
	plan := NewPlan(parse(t, fmt.Sprintf("quotas: [{client: c}, {defaultUser: true, %s}, {user: a, %[1]s}, {user: a, client: c, %[1]s}]", set)), c)
	expectSteps(t, plan.Order(nil), "producer_byte_rate of user a, client c; producer_byte_rate of user a; producer_byte_rate of user (default); "+
		"consumer_byte_rate of client c; consumer_byte_rate of user a")
}

func TestOrderKeepsTheAuthorsRights(t *testing.T) {
	const app = "User:app: [{topic: new, allow: Create}]"
	t.Run("the file grants what the run needs", func(t *testing.T) {
		plan := NewPlan(parse(t, "topics: {new: }\nacls: {User:me: [{topic: n, prefix: true, allow: [Create, Delete]}], "+app+"}"), clusterWithACLs(t, false, "{}"))
		steps := plan.Order(plan.OwnGrants())
		expectSteps(t, steps,
			"+allow User:me Create on topic prefix n", "create new", "+allow User:app Create on topic new; +allow User:me Delete on topic prefix n")
		if !steps[1].FollowsOwnGrants {
			t.Error("the topic is not validated")
		}
	})
	t.Run("the grant of another user does not help", func(t *testing.T) {
		plan := NewPlan(parse(t, "topics: {new: }\nacls: {"+app+"}"), clusterWithACLs(t, false, "{}"))
		if own := plan.OwnGrants(); len(own) > 0 {
			t.Error(describeACLs(own))
		}
	})
	t.Run("the first ACL would shut the author out", func(t *testing.T) {
		c := clusterWithACLs(t, true, "{}")
		plan := NewPlan(parse(t, "topics: {new: }\nacls: {User:app: [{cluster: true, allow: Describe}, {topic: new, allow: Create}]}"), c)
		expectSteps(t, plan.Order(nil), "create new", "+allow User:app Create on topic new", "+allow User:app Describe on cluster kafka-cluster")

		c.authorizer.Policy.SuperUsers = []protocol.Principal{protocol.User("me")}
		expectSteps(t, plan.Order(nil), "+allow User:app Create on topic new", "create new", "+allow User:app Describe on cluster kafka-cluster")
	})
	t.Run("the right to change ACLs goes last", func(t *testing.T) {
		c := clusterWithACLs(t, false, "acls: {User:me: [{cluster: true, allow: Alter}, {topic: a, deny: Read}]}")
		expectSteps(t, NewPlan(parse(t, "acls: {User:me: []}"), c).Order(nil), "-deny User:me Read on topic a", "-allow User:me Alter on cluster kafka-cluster")
	})
}

// A part of the ACLs of a pattern could lock somebody out.
func TestACLsOfAPatternChangeInOneRequest(t *testing.T) {
	var all []admin.ACL
	for i, name := range []string{"a", "b", "a", "c", "a", "d"} {
		all = append(all, aclOf(acl.Binding{Pattern: literal(acl.Topic, name), Entry: acl.Entry{Principal: protocol.User(fmt.Sprint(i))}}))
	}
	var got []string
	for _, request := range ACLRequests(all, 2) {
		names := ""
		for _, a := range request {
			names += a.ResourceName
		}
		got = append(got, names)
	}
	if !slices.Equal(got, []string{"aaa", "bc", "d"}) {
		t.Errorf("the requests have %q", got)
	}
}
