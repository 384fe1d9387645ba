package api

import (
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/audit"
)

// aclWorld is a world with an authorizer. All clients are User:ANONYMOUS.
type aclWorld struct {
	*world
	current atomic.Pointer[acl.Snapshot]
}

// everything lets the test set up the broker.
var everything = acl.Policy{SuperUsers: []protocol.Principal{protocol.Anonymous}}

func newACLWorld(t *testing.T, log *audit.Log) *aclWorld {
	t.Helper()
	w := &aclWorld{}
	w.current.Store(acl.NewSnapshot(everything))
	w.world = newWorldWithin(t, server.Config{ACLs: w.current.Load, Audit: log})
	return w
}

// allow replaces all ACLs. Each is written as "Topic:name Read,Write"; a name with a * at the end is a
// prefix, and a ! before the operations denies them.
func (w *aclWorld) allow(list ...string) {
	w.t.Helper()
	changed := map[acl.Pattern][]acl.Entry{}
	for _, text := range list {
		resource, operations, _ := strings.Cut(text, " ")
		kind, name, _ := strings.Cut(resource, ":")
		p := acl.Pattern{Type: acl.ParseResourceType(kind), Kind: acl.Literal, Name: name}
		if prefix, ok := strings.CutSuffix(name, "*"); ok && prefix != "" {
			p.Kind, p.Name = acl.Prefixed, prefix
		}
		permission := acl.Allow
		if denied, ok := strings.CutPrefix(operations, "!"); ok {
			permission, operations = acl.Deny, denied
		}
		for o := range strings.SplitSeq(operations, ",") {
			e := acl.Entry{Principal: protocol.Anonymous, Host: acl.Any, Operation: acl.ParseOperation(o), Permission: permission}
			if p.Type == acl.UnknownType || e.Operation == acl.UnknownOperation {
				w.t.Fatalf("%q is no ACL", text)
			}
			changed[p] = append(changed[p], e)
		}
	}
	w.current.Store(acl.NewSnapshot(acl.Policy{}).With(changed))
}

// withoutRights are the keys that need no rights. Owners and renewers may change their tokens. The last
// one is refused in any case, because it needs KRaft.
var withoutRights = []protocol.APIKey{
	protocol.ApiVersions, protocol.SaslHandshake, protocol.SaslAuthenticate, protocol.RenewDelegationToken, protocol.ExpireDelegationToken,
	protocol.Envelope,
}

// TestRights sends every request in every version: without rights, and with those that its route
// names. The first must be refused and the second not.
func TestRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newACLWorld(t, nil)
		w.lead("t", 2, 0)
		for _, r := range w.routes {
			if slices.Contains(withoutRights, r.Key) {
				continue
			}
			var granted []string
			for kind, operations := range r.Rights {
				for o := acl.Read; o <= acl.DescribeTokens; o++ {
					if !operations.Has(o) {
						continue
					}
					name := acl.Any
					if acl.ResourceType(kind) == acl.Cluster {
						name = acl.ClusterName
					}
					granted = append(granted, acl.ResourceType(kind).String()+":"+name+" "+o.String())
				}
			}
			if len(granted) == 0 {
				t.Errorf("the route of %s names no rights", r.Key)
				continue
			}
			for version := r.Min; version <= r.Max; version++ {
				w.allow()
				if codes := refusals(w.ask(r.Key, version)); len(codes) == 0 && !leavesOut(r.Key, version) {
					t.Errorf("%s version %d is not refused", r.Key, version)
				}
				if len(w.topics.created)+len(w.topics.deleted)+len(w.topics.grown)+len(w.topics.ops)+len(w.topics.auto)+len(w.users.altered) > 0 {
					t.Fatalf("%s version %d has an effect", r.Key, version)
				}
				w.allow(granted...)
				if codes := refusals(w.ask(r.Key, version)); len(codes) > 0 {
					t.Errorf("%s version %d is refused with %v, although %v are allowed", r.Key, version, codes, granted)
				}
				*w.topics, w.users = fakeTopics{w: w.world, own: map[string]map[string]string{}}, fakeUsers{}
			}
		}
	})
}

// leavesOut reports whether a response has no error code, and leaves out what the sender may not see.
func leavesOut(key protocol.APIKey, version int16) bool {
	switch key {
	case protocol.ListGroups, protocol.ListTransactions, protocol.DescribeCluster:
		return true
	case protocol.CreateDelegationToken, protocol.DescribeDelegationToken:
		return true // see TestDelegationTokenRights
	case protocol.DescribeLogDirs:
		return version < 3
	}
	return false
}

// ask sends a request that names resources.
func (w *aclWorld) ask(key protocol.APIKey, version int16) kmsg.Response {
	w.t.Helper()
	req := kmsg.RequestForKey(int16(key))
	if d, ok := req.(interface{ Default() }); ok {
		d.Default()
	}
	fillRequest(req)
	fillTransactional(req)
	return call[kmsg.Response](w.world, version, req)
}

func fillTransactional(req kmsg.Request) {
	name := "t"
	switch r := req.(type) {
	case *kmsg.FindCoordinatorRequest:
		r.CoordinatorKey, r.CoordinatorKeys = "g", []string{"g"}
	case *kmsg.ConsumerGroupDescribeRequest:
		r.Groups = []string{"g"}
	case *kmsg.StreamsGroupDescribeRequest:
		r.Groups = []string{"g"}
	case *kmsg.ShareFetchRequest:
		r.GroupID, r.MemberID = new("g"), new("m")
	case *kmsg.ShareAcknowledgeRequest:
		r.GroupID, r.MemberID = new("g"), new("m")
	case *kmsg.AlterReplicaLogDirsRequest:
		r.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: name, Partitions: []int32{0}}}}}
	case *kmsg.AddPartitionsToTxnRequest:
		r.TransactionalID = "x"
		r.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: name, Partitions: []int32{0}}}
	case *kmsg.TxnOffsetCommitRequest:
		r.TransactionalID, r.Group = "x", "g"
		r.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: name, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{kmsg.NewTxnOffsetCommitRequestTopicPartition()}}}
	case *kmsg.WriteTxnMarkersRequest:
		r.Markers = []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: 1, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "missing", Partitions: []int32{0}}}}}
	case *kmsg.DescribeProducersRequest:
		r.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: name, Partitions: []int32{0}}}
	case *kmsg.DescribeTransactionsRequest:
		r.TransactionalIDs = []string{"x"}
	case *kmsg.CreateACLsRequest:
		r.Creations = []kmsg.CreateACLsRequestCreation{{ResourceType: 2, ResourceName: name, ResourcePatternType: 3, Principal: "User:a", Host: "*", Operation: 3, PermissionType: 3}}
	case *kmsg.DeleteACLsRequest:
		r.Filters = []kmsg.DeleteACLsRequestFilter{{ResourceType: 1, ResourcePatternType: 3, Operation: 1, PermissionType: 1}}
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		r.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "a", Mechanism: 1}}
	case *kmsg.OffsetForLeaderEpochRequest:
		r.ReplicaID = -1
	}
}

// refusals returns the authorization errors in a response.
func refusals(resp kmsg.Response) (codes []int16) {
	var walk func(v reflect.Value)
	walk = func(v reflect.Value) {
		switch v.Kind() {
		case reflect.Pointer:
			if !v.IsNil() {
				walk(v.Elem())
			}
		case reflect.Slice:
			for i := range v.Len() {
				walk(v.Index(i))
			}
		case reflect.Struct:
			for i := range v.NumField() {
				if f := v.Type().Field(i); f.Name == "ErrorCode" || f.Name == "ConfigErrorCode" {
					switch code := int16(v.Field(i).Int()); code {
					case 29, 30, 31, 53:
						codes = append(codes, code)
					}
				} else if f.IsExported() {
					walk(v.Field(i))
				}
			}
		}
	}
	walk(reflect.ValueOf(resp))
	return codes
}

// On a listener for clients, allow.everyone.if.no.acl.found does not allow requests of brokers.
func TestBrokersOnClientListener(t *testing.T) {
	w := newACLWorld(t, nil)
	c := w.dial(w.clients)
	defer c.Close()
	ask := func(want int16) {
		t.Helper()
		req := kmsg.NewPtrUpdateMetadataRequest()
		req.ControllerEpoch, req.BrokerEpoch = 3, 30
		w.send(c, req, 8)
		if resp := w.receive(c, req).(*kmsg.UpdateMetadataResponse); resp.ErrorCode != want {
			t.Errorf("error %d, want %d", resp.ErrorCode, want)
		}
	}
	w.current.Store(acl.NewSnapshot(acl.Policy{AllowUnlisted: true}))
	ask(kerr.ClusterAuthorizationFailed.Code)
	w.allow("Cluster:kafka-cluster ClusterAction")
	ask(0)
	w.allow("Cluster:kafka-cluster Alter")
	ask(kerr.ClusterAuthorizationFailed.Code)
}

// A client may create tokens for itself. Here tokens are off, which is checked last.
func TestDelegationTokenRights(t *testing.T) {
	w := newACLWorld(t, nil)
	w.conn = w.dial(w.clients)
	ask := func(owner string, want *kerr.Error) {
		t.Helper()
		req, user := kmsg.NewPtrCreateDelegationTokenRequest(), "User"
		req.OwnerPrincipalType, req.OwnerPrincipalName = &user, &owner
		if got := call[*kmsg.CreateDelegationTokenResponse](w.world, 3, req).ErrorCode; got != want.Code {
			t.Errorf("token for %s: error %d, want %d", owner, got, want.Code)
		}
	}
	w.allow("User:User:bob CreateTokens")
	ask("ANONYMOUS", kerr.DelegationTokenAuthDisabled)
	ask("alice", kerr.DelegationTokenAuthorizationFailed)
	ask("bob", kerr.DelegationTokenAuthDisabled)
}

func TestMetadataHidesTopics(t *testing.T) {
	w := newACLWorld(t, nil)
	w.lead("seen", 1, 0)
	w.lead("hidden", 1, 0)
	w.allow("Topic:seen Read", "Topic:new Describe", "Topic:mine* Create,Describe")
	ask := func(change func(*kmsg.MetadataRequest)) string {
		req := kmsg.NewPtrMetadataRequest()
		req.AllowAutoTopicCreation, req.IncludeTopicAuthorizedOperations = true, true
		change(req)
		text := ""
		for _, topic := range call[*kmsg.MetadataResponse](w.world, 12, req).Topics {
			name := "?"
			if topic.Topic != nil {
				name = *topic.Topic
			}
			text += fmt.Sprintf("%s=%d ", name, topic.ErrorCode)
		}
		return text
	}
	if got := ask(func(*kmsg.MetadataRequest) {}); got != "seen=0 " {
		t.Errorf("all topics: %s", got)
	}
	if got := ask(func(r *kmsg.MetadataRequest) {
		for _, name := range []string{"seen", "hidden", "missing", "new", "mine1"} {
			r.Topics = append(r.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
	}); got != "seen=0 hidden=29 missing=29 new=29 mine1=5 " {
		t.Errorf("by name: %s", got)
	}
	if !slices.Equal(w.topics.auto, []string{"mine1"}) {
		t.Errorf("created %v", w.topics.auto)
	}
	if got := ask(func(r *kmsg.MetadataRequest) {
		r.Topics = []kmsg.MetadataRequestTopic{{TopicID: topicID("seen")}, {TopicID: topicID("hidden")}, {TopicID: topicID("missing")}}
	}); got != "seen=0 ?=29 ?=100 " {
		t.Errorf("by id: %s", got)
	}
}

// A fetch session keeps its topics. Their rights are checked in each fetch.
func TestFetchSessionLosesRight(t *testing.T) {
	w := newACLWorld(t, nil)
	w.lead("t", 1, 0)
	w.produce("t", 0, batch(1, 1))
	w.allow("Topic:t Read")
	req := fetchOne("t", 0, 1)
	req.SessionEpoch = 0
	first := call[*kmsg.FetchResponse](w.world, 11, req)
	if first.SessionID == 0 || len(refusals(first)) != 0 {
		t.Fatalf("first fetch: %+v", first)
	}
	next := func(epoch int32, want ...int16) {
		t.Helper()
		req := kmsg.NewPtrFetchRequest()
		req.SessionID, req.SessionEpoch, req.MaxBytes = first.SessionID, epoch, 1<<20
		if got := refusals(call[*kmsg.FetchResponse](w.world, 11, req)); !slices.Equal(got, want) {
			t.Errorf("fetch %d: errors %v, want %v", epoch, got, want)
		}
	}
	next(1)
	w.allow("Topic:t Describe")
	next(2, 29)
	next(3, 29)
	w.allow("Topic:t Read")
	next(4)
}

// A client that says that it is a follower needs ClusterAction, and moves nothing without it
// (CVE-2018-1288).
func TestFollowerNeedsClusterAction(t *testing.T) {
	w := newACLWorld(t, nil)
	w.lead("t", 1, 0, 1, 2)
	w.produce("t", 0, batch(1, 1))
	w.allow("Topic:t All")
	req := fetchOne("t", 0, 1)
	req.ReplicaID = 2
	if got := refusals(call[*kmsg.FetchResponse](w.world, 11, req)); !slices.Equal(got, []int16{29}) {
		t.Errorf("errors %v", got)
	}
	part, err := w.replicas.ByName(protocol.TopicPartition{Topic: "t"})
	if err != nil {
		t.Fatal(err)
	}
	if log, err := part.Log(); err != nil || log.HighWatermark() != 0 {
		t.Errorf("high watermark %d, %v", log.HighWatermark(), err)
	}
	w.allow("Cluster:kafka-cluster ClusterAction")
	if got := refusals(call[*kmsg.FetchResponse](w.world, 11, req)); len(got) != 0 {
		t.Errorf("errors %v", got)
	}
}

func TestAuthorizedOperations(t *testing.T) {
	w := newACLWorld(t, nil)
	w.lead("t", 1, 0)
	req := kmsg.NewPtrMetadataRequest()
	req.IncludeTopicAuthorizedOperations, req.IncludeClusterAuthorizedOperations = true, true
	w.allow("Topic:t Alter", "Cluster:kafka-cluster Describe,Create")
	resp := call[*kmsg.MetadataResponse](w.world, 9, req)
	if want := int32(1<<acl.Alter | 1<<acl.Describe); len(resp.Topics) != 1 || resp.Topics[0].AuthorizedOperations != want {
		t.Errorf("topics %+v", resp.Topics)
	}
	if want := int32(1<<acl.Create | 1<<acl.Describe); resp.AuthorizedOperations != want {
		t.Errorf("operations on the cluster %b", resp.AuthorizedOperations)
	}
	w.allow("Cluster:kafka-cluster Create")
	if resp := call[*kmsg.MetadataResponse](w.world, 9, req); resp.AuthorizedOperations != 0 {
		t.Errorf("without the right to describe the cluster: %b", resp.AuthorizedOperations)
	}
}

// An idempotent producer needs a right on the cluster, or one topic to write to.
func TestProducerIDForWriters(t *testing.T) {
	w := newACLWorld(t, nil)
	for _, c := range []struct {
		acls []string
		want int16
	}{
		{nil, 31},
		{[]string{"Cluster:kafka-cluster IdempotentWrite"}, 0},
		{[]string{"Topic:not-there Write"}, 0},
		{[]string{"Topic:a Write", "Topic:* !Write"}, 31},
		{[]string{"Topic:ab Write", "Topic:a* !All"}, 31},
		{[]string{"Topic:a* Read"}, 31},
	} {
		w.allow(c.acls...)
		if resp := call[*kmsg.InitProducerIDResponse](w.world, 4, kmsg.NewPtrInitProducerIDRequest()); resp.ErrorCode != c.want {
			t.Errorf("%v: error %d, want %d", c.acls, resp.ErrorCode, c.want)
		}
	}
}

func TestAuditLog(t *testing.T) {
	var lines logBuffer
	log, err := audit.Open(audit.Config{BrokerLog: slog.New(slog.NewTextHandler(&lines, nil))})
	if err != nil {
		t.Fatal(err)
	}
	w := newACLWorld(t, log)
	w.lead("t", 1, 0)
	w.allow("Topic:t Describe")
	call[*kmsg.ProduceResponse](w.world, 9, produceOne("t", 0, 1, batch(1, 1)))
	call[*kmsg.FetchResponse](w.world, 11, fetchOne("t", 0, 0))
	call[*kmsg.MetadataResponse](w.world, 9, kmsg.NewPtrMetadataRequest())
	call[*kmsg.ListGroupsResponse](w.world, 4, kmsg.NewPtrListGroupsRequest()) // only leaves out groups
	var got []string
	for line := range strings.Lines(lines.String()) {
		_, after, _ := strings.Cut(line, "principal=")
		got = append(got, strings.TrimSpace(after))
	}
	want := []string{
		"User:ANONYMOUS host=inproc-client operation=Write resource=Topic:t api=Produce client=test listener=PLAINTEXT",
		"User:ANONYMOUS host=inproc-client operation=Read resource=Topic:t api=Fetch client=test listener=PLAINTEXT",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the audit log has\n%s", strings.Join(got, "\n"))
	}
}

// CVE-2018-17196: a client that may write to a topic may not do so in the transactions of others.
func TestProduceInTransactionOfOthers(t *testing.T) {
	w := newACLWorld(t, nil)
	w.lead("t", 1, 0)
	b := record.NewBuilder().SetProducer(9, 0, 0).SetTransactional(true)
	b.Append(1, nil, []byte("x"))
	records, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	req := produceOne("t", 0, 1, records)
	req.TransactionID = kmsg.StringPtr("of-others")
	for right, want := range map[string][]int16{"TransactionalId:own Write": {53}, "TransactionalId:of-others Describe": {53}, "TransactionalId:of-others Write": nil} {
		w.allow("Topic:t Write", right)
		if got := refusals(call[*kmsg.ProduceResponse](w.world, 9, req)); !slices.Equal(got, want) {
			t.Errorf("%s: errors %v, want %v", right, got, want)
		}
	}
}
