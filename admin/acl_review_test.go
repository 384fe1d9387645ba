package admin

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/accessstatus"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/scram"
)

// testACLs reads ACLs such as "allow User:a Read topic orders [HOST]", with semicolons between them. A name that ends with … is a prefix.
func testACLs(list string) (all []ACL) {
	for line := range strings.SplitSeq(list, ";") {
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		if words[3] == "cluster" {
			words = slices.Insert(words, 4, acl.ClusterName)
		}
		words = append(words, acl.Any)
		name, isPrefix := strings.CutSuffix(words[4], "…")
		f := ACLFilter{
			PermissionType: kmsg.ACLPermissionType(acl.ParsePermission(words[0])), Principal: &words[1], Host: &words[5],
			Operation: kmsg.ACLOperation(acl.ParseOperation(words[2])), ResourceType: kmsg.ACLResourceType(acl.ParseResourceType(words[3])),
			ResourceName: &name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		}
		if isPrefix {
			f.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
		}
		all = append(all, NewACL(f))
	}
	return all
}

// testAuthorizer has the author User:me, and the brokers User:b1 and User:b2.
func testAuthorizer(open bool, superUsers ...string) Authorizer {
	a := Authorizer{HasPolicyAndAuthor: true, Policy: acl.Policy{AllowUnlisted: open}, Author: accessstatus.Client{Principal: "User:me", Host: "192.0.2.9"}}
	a.Brokers = BrokerLogins{Complete: true, Logins: []accessstatus.Login{
		{Client: accessstatus.Client{Principal: "User:b1", Host: "192.0.2.1"}, Mechanism: "SCRAM-SHA-512"},
		{Client: accessstatus.Client{Principal: "User:b2", Host: "192.0.2.2"}, Mechanism: "PLAIN"},
	}}
	for _, name := range superUsers {
		a.Policy.SuperUsers = append(a.Policy.SuperUsers, protocol.User(name))
	}
	return a
}

// checkWarnings fails unless each warning has the part at its place.
func checkWarnings(t *testing.T, name string, got []string, parts ...string) {
	t.Helper()
	if !slices.EqualFunc(got, parts, strings.Contains) {
		t.Errorf("%s: the warnings are\n%s\nwant %q", name, strings.Join(got, "\n"), parts)
	}
}

func TestReviewFindsLockouts(t *testing.T) {
	const (
		brokers = "allow User:b1 ClusterAction cluster; allow User:b2 ClusterAction cluster;"
		mine    = "allow User:me Alter cluster;"
		first   = "first ACL on cluster"
		out     = "locks out the brokers: User:b1, User:b2 loses"
		you     = "locks you out: User:me loses Alter"
	)
	open, closed := testAuthorizer(true), testAuthorizer(false)
	alone, tiered, silent := testAuthorizer(true, "me"), testAuthorizer(true), testAuthorizer(true, "me")
	alone.Brokers.Alone, tiered.Brokers.Tiered, silent.Brokers = true, true, BrokerLogins{}
	untold := testAuthorizer(false, "me")
	untold.Brokers.Complete, untold.Brokers.Untold = false, []int32{3}
	mixed := testAuthorizer(false, "me")
	mixed.IgnoringNetworks = []int32{2}
	const network = "allow User:* ClusterAction cluster 192.0.2.0/24"
	for _, c := range []struct {
		name                 string
		authorizer           Authorizer
		present, add, remove string
		lockout              Lockout
		warnings             []string
	}{
		{"the first ACL", open, "", "allow User:x Describe cluster", "", IrreversibleLockout, []string{out, you, first}},
		{"a first ACL without an effect", open, "", "deny User:x Read cluster", "", IrreversibleLockout, []string{out, you, first, "no effect"}},
		{"all at once", open, "", brokers + mine, "", NoLockout, []string{first}},
		{"super users", testAuthorizer(true, "me", "b1", "b2"), "", "allow User:x Describe cluster", "", NoLockout, []string{first}},
		{"one broker after the other", testAuthorizer(true, "me"), "", "allow User:b1 ClusterAction cluster", "", ReversibleLockout, []string{"User:b2 loses", first}},
		{"the wrong host", testAuthorizer(true, "me"), "", "allow User:* ClusterAction cluster 192.0.2.1", "", ReversibleLockout, []string{"User:b2 loses", first}},
		{"only the brokers", open, "", brokers, "", IrreversibleLockout, []string{you, first}},
		{"only the brokers, beside a super user", testAuthorizer(true, "root"), "", brokers, "", ReversibleLockout, []string{you, first}},
		{"the first ACL, beside a super user", testAuthorizer(true, "root"), "", "allow User:x Describe cluster", "", IrreversibleLockout, []string{out, you, first}},
		{"a hand-over", open, "", brokers + "allow User:x Alter cluster", "", ReversibleLockout, []string{you, first}},
		{"a hand-over to nobody", open, "", brokers + "allow user:x Alter cluster", "", IrreversibleLockout, []string{you, first, "matches no client"}},
		{"one of two resigns", closed, brokers + mine + "allow User:x Alter cluster", "", mine, ReversibleLockout, []string{you}},
		{"the last one resigns", closed, brokers + mine, "", mine, IrreversibleLockout, []string{you}},
		{"a replacement", closed, brokers + mine, "allow User:me All cluster", mine, NoLockout, nil},
		{"the brokers' ACLs go", closed, brokers + mine, "", brokers, ReversibleLockout, []string{out}},
		{"all ACLs go", open, brokers + mine, "", brokers + mine, NoLockout, []string{"no ACL is left on cluster"}},
		{"a Deny for all", closed, brokers + mine, "deny User:* All cluster", "", IrreversibleLockout, []string{"narrow it", "narrow it", "Deny for User:*"}},
		{"a Deny of Describe", closed, brokers + mine, "deny User:* Describe cluster 192.0.2.9", "", IrreversibleLockout, []string{"loses Describe"}},
		{"a stopped broker", closed, brokers + mine + "allow User:b3 All cluster", "", "allow User:b3 All cluster", NoLockout, []string{"from User:b3"}},
		{"a single broker", alone, "", "allow User:x Describe cluster", "", NoLockout, []string{"no other broker can work", first}},
		{"silent brokers", silent, "", "allow User:x Describe cluster", "", NoLockout, []string{"have not told", first}},
		{"a Deny for the host of a silent broker", untold, brokers, "deny User:* All cluster 192.0.2.3", "", NoLockout, []string{"(broker 3)"}},
		{"a grant beside a silent broker", untold, brokers, "allow User:x Describe cluster", "", NoLockout, nil},
		{"tiered storage", tiered, "", "allow User:x Read topic *", "", NoLockout, []string{"stops tiered storage", "first ACL on topic *"}},
		{"Kafka, perhaps open", Authorizer{Policy: acl.Policy{AllowUnlisted: true}}, "", mine, "", NoLockout, []string{"can lock out the brokers and you", "; if allow"}},
		{"Kafka, closed", Authorizer{}, brokers + mine, "", brokers + mine, NoLockout, []string{"ClusterAction on the cluster from", "if that is you"}},
		{"the brokers' network", closed, brokers + mine, network, brokers, NoLockout, []string{"from User:b1, User:b2"}},
		{"the brokers' network, beside Kafka", mixed, brokers, network, brokers, ReversibleLockout, []string{out, "broker 2 did not announce"}},
		{"a Deny for a network", closed, brokers + mine, "deny User:* ClusterAction cluster 192.0.2.2/31", "", ReversibleLockout, []string{"User:b2 loses"}},
		{"a Deny for another network", closed, brokers + mine, "deny User:* All cluster 10.0.0.0/8", "", NoLockout, nil},
		{"a Deny for all of IPv4 on Kafka", Authorizer{}, mine, "deny User:me Alter cluster 0.0.0.0/0", "", NoLockout, []string{"if that is you", "write * for both"}},
		{"present already", open, mine, mine, "", NoLockout, nil},
	} {
		got := ACLChange{testACLs(c.present), testACLs(c.add), testACLs(c.remove)}.Review(c.authorizer)
		checkWarnings(t, c.name, got.Warnings, c.warnings...)
		if got.Lockout != c.lockout {
			t.Errorf("%s: the lock-out is %d, want %d", c.name, got.Lockout, c.lockout)
		}
		if len(got.Needed) == 0 || c.remove != "" {
			continue
		}
		mended := ACLChange{Present: testACLs(c.present), Add: append(testACLs(c.add), got.Needed...)}.Review(c.authorizer)
		if mended.Lockout != NoLockout {
			t.Errorf("%s: with the needed ACLs: %q", c.name, mended.Warnings)
		}
	}
}

func TestReviewFindsACLsWithoutEffect(t *testing.T) {
	for add, want := range map[string][]string{
		"deny User:a Read cluster; deny User:a Write cluster; deny User:b Delete cluster": {"Read, Write, Delete have no effect on the cluster"},

		"allow User:a Write group g":                                                 {"a consumer needs Read"},
		"allow User:a ClusterAction topic t":                                         {"write the ACL for the cluster"},
		"allow User:a Read topic orders-*; deny User:b Read topic orders-*":          {"make the name a prefix"},
		"allow User:a Read group *-eu":                                               {"is no wildcard"},
		"allow user:a Read topic t":                                                  {"write User:a"},
		"allow User:a,User:b Read topic t":                                           {"name of one user"},
		"allow User:anonymous Read topic t":                                          {"are User:ANONYMOUS"},
		"allow User:a Read topic t 0.0.0.0":                                          {"write * for all"},
		"allow User:a Read topic t 10.1.2.3/8":                                       {"whole network 10.0.0.0/8"},
		"allow User:a Read topic t 10.0.0.0/33":                                      {"no valid network"},
		"allow User:a Read topic t 2001:db8::/32":                                    nil,
		"allow User:a Read topic t 10.1.0.0/16; deny User:a Read topic t 10.0.0.0/8": {"a Deny wins"},
		"allow User:a Read topic t 10.0.0.0/8; deny User:a Read topic t 10.1.0.0/16": nil,
		"allow User:a CreateTokens user b":                                           {"write User:b"},
		"deny User:root Read topic t":                                                {"no effect on a super user"},
		"allow User:a Write topic closed.eu":                                         {"no effect: allow User:a Write on topic closed.eu"},
		"allow User:a All topic closed.eu; allow User:a Read topic .…":               nil,
		"allow User:a AlterConfigs group g; allow User:CN=a,O=b Read topic *":        nil,
	} {
		change := ACLChange{Present: testACLs("deny User:* Write topic closed.…"), Add: testACLs(add)}
		checkWarnings(t, add, change.Review(testAuthorizer(false, "root")).Warnings, want...)
	}
	const denial = "deny User:a Read topic t"
	change := ACLChange{Present: testACLs(denial + "; allow User:* Read topic *"), Remove: testACLs(denial)}
	checkWarnings(t, "a Deny goes", change.Review(testAuthorizer(false)).Warnings, "other ACLs allow User:a Read on topic t")
}

// A review that compares each ACL with each other one would not end here.
func TestReviewOfManyACLs(t *testing.T) {
	var present, add strings.Builder
	for i := range 5000 {
		fmt.Fprintf(&present, "allow User:u%d Read topic old%[1]d; allow User:u%[1]d ClusterAction cluster 10.0.%d.%d;", i, i/256, i%256)
		fmt.Fprintf(&add, "allow User:u%d Read topic new%[1]d*;", i)
	}
	change := ACLChange{Present: testACLs(present.String()), Add: testACLs(add.String())}
	change.Remove = change.Present[2:]
	got := change.Review(testAuthorizer(true, "me")).Warnings
	if len(got) != 24 || len(strings.Join(got, "")) > 4000 {
		t.Errorf("the warnings are not short: %q", got)
	}
}

func TestPasswordWarnings(t *testing.T) {
	one, both := map[scram.Mechanism]int{scram.SHA512: 4096}, map[scram.Mechanism]int{scram.SHA256: 4096, scram.SHA512: 4096}
	const ends = "cannot connect again"
	for _, c := range []struct {
		user     string
		present  map[scram.Mechanism]int
		warnings []string
	}{
		{"alice", nil, nil},
		{"User:alice", nil, []string{"plain name"}},
		{"alice ", nil, []string{"invisible"}},
		{"root", nil, []string{"is a super user"}},
		{"alice", both, []string{ends, "for SCRAM-SHA-256 stays valid"}},
		{"me", one, []string{"your own user", ends}},
		{"b1", one, []string{"the brokers log in to each other as b1", ends}},
		{"b2", one, []string{ends}}, // it uses PLAIN
	} {
		change := PasswordChange{User: c.user, Present: c.present, Mechanisms: []scram.Mechanism{scram.SHA512}}
		checkWarnings(t, c.user, change.Warnings(testAuthorizer(false, "root")), c.warnings...)
	}
}
