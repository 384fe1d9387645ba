package differential

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

var everyVersion = flag.Bool("every-version", false, "TestACLs: try every version, not only the first and the last")

// TestACLs sends requests of clients that have different rights, and compares the responses with those
// of Kafka's AclAuthorizer. Most clients are User:ANONYMOUS, and the ACLs distinguish them by host: each
// profile has its own address. The others log in, and the ACLs are for their names.
func TestACLs(t *testing.T) {
	run := fmt.Sprintf("%06x", rand.Uint32()&0xffffff)
	if *record {
		k := kafkaWithACLs(t)
		k.prepareACLs(t)
		versions := advertised(t, k)
		for _, a := range aclAPIs() {
			t.Run(a.name, func(t *testing.T) { write(t, a, k.all(t, a, versions, run)) })
		}
		return
	}
	o := oursWithACLs(t)
	o.prepareACLs(t)
	versions := until39(t, advertised(t, o))
	t.Run("every key has a case", func(t *testing.T) {
		for key := range versions {
			if _, ok := aclRequests[key]; !ok && key != 18 && key != 17 && key != 36 {
				t.Errorf("%s is advertised, and its rights are not compared with Kafka's: add it to aclRequests and run scripts/record-replies", kmsg.NameForKey(key))
			}
		}
	})
	var compared []string
	for _, a := range aclAPIs() {
		t.Run(a.name, func(t *testing.T) {
			compared = append(compared, a.name)
			compare(t, a, read(t, a), o.some(t, a, versions, run))
		})
	}
	if *everyVersion {
		for _, d := range unused(compared) {
			t.Errorf("there is no such difference: %+v", d)
		}
	}
}

// some is all for the first and the last version.
func (b *target) some(t *testing.T, a api, versions map[int16][2]int16, run string) map[string]map[int16][]json.RawMessage {
	first, last := versions[a.key][0], versions[a.key][1]
	if *everyVersion || first == last {
		return b.all(t, a, versions, run)
	}
	out := b.all(t, a, map[int16][2]int16{a.key: {first, first}}, run)
	for name, responses := range b.all(t, a, map[int16][2]int16{a.key: {last, last}}, run) {
		out[name][last] = responses[last]
	}
	return out
}

// userPassword is the password of all users.
const userPassword = "secret"

// aclProperties returns the settings of both brokers, and the address where users log in.
func aclProperties(t *testing.T) (login string, all []string) {
	t.Helper()
	login = fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
	module := "org.apache.kafka.common.security.plain.PlainLoginModule required"
	for _, p := range profiles() {
		if p.user != "" {
			module += fmt.Sprintf(" user_%s=%q", p.user, userPassword)
		}
	}
	return login, append([]string{
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"listeners=PLAINTEXT://127.0.0.1:0,LOGIN://" + login, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "listener.name.login.plain.sasl.jaas.config=" + module + ";", "delegation.token.secret.key=a secret",
		"super.users=User:" + superUser,
	}, properties...)
}

func kafkaWithACLs(t *testing.T) *target {
	zookeeper := harness.ZooKeeper(t)
	harness.AllowHost(t, zookeeper, "127.0.0.1")
	login, own := aclProperties(t)
	b := harness.StartKafka(t, harness.Options{ZooKeeper: zookeeper, Properties: own})
	return &target{name: "Kafka", addr: b.Addr, login: login}
}

func oursWithACLs(t *testing.T) *target {
	zookeeper := fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
	login, own := aclProperties(t)
	b := harness.StartGracchus(t, harness.Options{Properties: append([]string{"gracchus.zookeeper.listen=" + zookeeper}, own...)})
	harness.AllowHost(t, zookeeper, "127.0.0.1")
	return &target{name: "Gracchus", addr: b.Addr, login: login}
}

// A profile is a client with certain rights. Its ACLs are for its host, or for its user if it logs in.
type profile struct {
	name string
	host string
	user string
	acls []kmsg.CreateACLsRequestCreation
}

// resources are the names that the requests use, by Kafka's number of the type. Requests also name
// others, which begin with "zzz" and which only the profiles for everything include.
var resources = map[kmsg.ACLResourceType][]string{
	2: {"acl-read", "acl-missing", "acl-gone", "acl-new", "acl-bad!"}, 3: {"acl-group", "acl-missing"}, 4: {"kafka-cluster"}, 5: {"acl-txn", "acl-missing"},
}

// operationsOf are the operations of each type of resource.
var operationsOf = map[kmsg.ACLResourceType][]kmsg.ACLOperation{
	2: {3, 4, 5, 6, 7, 8, 10, 11}, 3: {3, 6, 8}, 4: {5, 7, 8, 9, 10, 11, 12}, 5: {4, 8},
}

var typeNames = map[kmsg.ACLResourceType]string{2: "Topic", 3: "Group", 4: "Cluster", 5: "TransactionalId", 6: "DelegationToken", 7: "User"}

const (
	superUser  = "root"
	tokenOwner = "acl-owner" // has the delegation token that the requests are about
)

var operationNames = map[kmsg.ACLOperation]string{3: "Read", 4: "Write", 5: "Create", 6: "Delete", 7: "Alter", 8: "Describe", 9: "ClusterAction",
	10: "DescribeConfigs", 11: "AlterConfigs", 12: "IdempotentWrite"}

// profiles returns the clients: without rights, with each right alone, with all by prefix and by *, and
// with Deny over Allow.
func profiles() (list []profile) {
	add := func(name string) *profile {
		list = append(list, profile{name: name, host: fmt.Sprintf("127.0.1.%d", len(list)+1)})
		return &list[len(list)-1]
	}
	const literal, prefixed, deny, allow, all = 3, 4, 2, 3, 2
	add("nothing")
	for kind := kmsg.ACLResourceType(2); kind <= 5; kind++ {
		for _, o := range operationsOf[kind] {
			p := add(typeNames[kind] + " " + operationNames[o])
			for _, name := range resources[kind] {
				p.grant("User:ANONYMOUS", kind, name, literal, o, allow)
			}
		}
	}
	p := add("everything by prefix")
	for _, kind := range []kmsg.ACLResourceType{2, 3, 5} {
		p.grant("User:ANONYMOUS", kind, "acl-", prefixed, all, allow)
	}
	p.grant("User:ANONYMOUS", 4, "kafka-cluster", literal, all, allow)
	p, denied := add("everything"), add("Deny over Allow")
	for _, kind := range []kmsg.ACLResourceType{2, 3, 5} {
		p.grant("User:*", kind, "*", literal, all, allow)
		denied.grant("User:*", kind, "*", literal, all, allow)
	}
	p.grant("User:*", 4, "kafka-cluster", literal, all, allow)
	denied.grant("User:*", 4, "kafka-cluster", literal, all, allow)
	denied.grant("User:ANONYMOUS", 4, "kafka-cluster", literal, all, deny)
	denied.grant("User:*", 2, "acl-re", prefixed, 4, deny) // Write
	denied.grant("User:*", 2, "acl-read", literal, 3, deny)
	denied.grant("User:*", 3, "acl-group", literal, all, deny)
	denied.grant("User:*", 5, "acl-", prefixed, all, deny)

	addUser := func(name, user string) *profile {
		p := add(name)
		p.user = user
		return p
	}
	addUser("a user without rights", "nobody")
	addUser("a super user", superUser)
	p, denied = addUser("a user with everything", "alice"), addUser("a user with Deny over Allow", "bob")
	for _, kind := range []kmsg.ACLResourceType{2, 3, 5} {
		p.grant("User:alice", kind, "acl-", prefixed, all, allow)
		denied.grant("User:bob", kind, "acl-", prefixed, all, allow)
	}
	p.grant("User:alice", 4, "kafka-cluster", literal, all, allow)
	denied.grant("User:bob", 2, "acl-read", literal, 3, deny)
	denied.grant("User:bob", 3, "acl-group", literal, 8, deny)
	addUser("User CreateTokens", "carol").grant("User:carol", 7, "User:"+tokenOwner, literal, 13, allow)
	addUser("User DescribeTokens", "dave").grant("User:dave", 7, "User:"+tokenOwner, literal, 14, allow)
	addUser("DelegationToken Describe", "erin").grant("User:erin", 6, "*", literal, 8, allow)
	return list
}

func (p *profile) grant(principal string, kind kmsg.ACLResourceType, name string, pattern kmsg.ACLResourcePatternType, o kmsg.ACLOperation, permission kmsg.ACLPermissionType) {
	host := p.host
	if p.user != "" {
		host = "*"
	}
	p.acls = append(p.acls, kmsg.CreateACLsRequestCreation{ResourceType: kind, ResourceName: name, ResourcePatternType: pattern,
		Principal: principal, Host: host, Operation: o, PermissionType: permission})
}

// relevant reports whether a key's cases include a profile. Rights that a request never needs are left
// out.
func (p *profile) relevant(requests aclRequest) bool {
	kind, _, alone := strings.Cut(p.name, " ")
	if !alone || !slices.Contains(slices.Collect(maps.Values(typeNames)), kind) {
		return true
	}
	return strings.Contains(requests.rights+",", p.name+",")
}

func aclAPIs() (list []api) {
	for _, a := range apis() {
		requests, ok := aclRequests[a.key]
		if !ok {
			continue
		}
		withACLs := api{key: a.key, name: "acls_" + a.name}
		for _, p := range profiles() {
			if p.relevant(requests) {
				withACLs.cases = append(withACLs.cases, spec{name: p.name, run: func(c *conversation) {
					c.as(p)
					requests.ask(c)
				}})
			}
		}
		list = append(list, withACLs)
	}
	return list
}

// as makes the conversation that of a client with certain rights. Its topics have fixed names.
func (c *conversation) as(p profile) {
	c.from, c.user = &net.TCPAddr{IP: net.ParseIP(p.host)}, p.user
	c.prefix, c.norm.prefix = "acl-", "acl-"
	if p.user != "" {
		_, port, _ := net.SplitHostPort(c.target.login)
		fmt.Sscan(port, &c.norm.port)
	}
}

// admin does something with all rights, in a conversation of its own.
func (b *target) admin(t *testing.T, do func(c *conversation)) {
	t.Helper()
	c := b.converse(t, -1, 0, "")
	c.prefix = "acl-"
	defer c.close()
	do(c)
}

// prepareACLs creates the ACLs of all profiles, and what the requests are about.
func (b *target) prepareACLs(t *testing.T) {
	t.Helper()
	b.admin(t, func(c *conversation) {
		try := func(what string, do func() (code int16)) {
			t.Helper()
			poller.UntilNil(t, b.name+": "+what, func() error { return kerr.ErrorForCode(do()) })
		}
		list := kmsg.NewPtrDescribeACLsRequest()
		list.ResourceType, list.ResourcePatternType, list.Operation, list.PermissionType = 1, 1, 1, 1
		try("the first ACLs", func() int16 { return c.quietly(list).(*kmsg.DescribeACLsResponse).ErrorCode })
		create := kmsg.NewPtrCreateACLsRequest()
		for _, p := range profiles() {
			create.Creations = append(create.Creations, p.acls...)
		}
		for _, r := range c.quietly(create).(*kmsg.CreateACLsResponse).Results {
			if r.ErrorCode != 0 {
				t.Fatalf("%s: an ACL is refused with %d", b.name, r.ErrorCode)
			}
		}
		if b.login != "" {
			super := b.converse(t, -1, 0, "")
			super.user = superUser
			defer super.close()
			owned := kmsg.NewPtrCreateDelegationTokenRequest()
			owned.OwnerPrincipalType, owned.OwnerPrincipalName, owned.MaxLifetimeMillis = ptr("User"), ptr(tokenOwner), -1
			try("a delegation token", func() int16 {
				resp := super.quietly(owned).(*kmsg.CreateDelegationTokenResponse)
				b.token = resp.HMAC
				return resp.ErrorCode
			})
		}
		c.create("read", 1)
		c.fill("acl-read", 0, 2)
		c.prefix = "zzz-"
		c.create("hidden", 1)
		c.fill("zzz-hidden", 0, 1)
		name := "acl-txn"
		try("a transactional id", func() int16 {
			find := kmsg.NewPtrFindCoordinatorRequest()
			find.CoordinatorType, find.CoordinatorKeys = 1, []string{name}
			c.quietly(find)
			req := kmsg.NewPtrInitProducerIDRequest()
			req.TransactionalID, req.TransactionTimeoutMillis = &name, 60_000
			return c.quietly(req).(*kmsg.InitProducerIDResponse).ErrorCode
		})
		for _, group := range []string{"acl-group", "zzz-group"} {
			try("an offset", func() int16 {
				find := kmsg.NewPtrFindCoordinatorRequest()
				find.CoordinatorKeys = []string{group}
				c.quietly(find)
				req := kmsg.NewPtrOffsetCommitRequest()
				req.Group = group
				for _, topic := range []string{"acl-read", "zzz-hidden"} {
					p := kmsg.NewOffsetCommitRequestTopicPartition()
					p.Offset = 1
					req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}})
				}
				return c.quietly(req).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
			})
		}
	})
}
