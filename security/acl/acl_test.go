package acl

import (
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

func allow(principal, host string, o Operation) Entry {
	return Entry{Principal: protocol.User(principal), Host: host, Operation: o, Permission: Allow}
}

func deny(principal, host string, o Operation) Entry {
	e := allow(principal, host, o)
	e.Permission = Deny
	return e
}

func topic(name string) Pattern  { return Pattern{Topic, Literal, name} }
func prefix(name string) Pattern { return Pattern{Topic, Prefixed, name} }

func TestDecisions(t *testing.T) {
	s := NewSnapshot(Policy{SuperUsers: []protocol.Principal{protocol.User("root")}}).With(map[Pattern][]Entry{
		topic("orders"):       {allow("alice", Any, Read), allow("bob", "10.0.0.1", Write), deny("mallory", Any, Describe)},
		topic(Any):            {allow("carol", Any, All), allow("mallory", Any, Read)},
		prefix("pay"):         {allow("alice", Any, AlterConfigs), deny("carol", Any, All)},
		prefix("payments-"):   {allow(Any, "10.0.0.2", Delete)},
		{Group, Literal, "g"}: {allow("alice", Any, Read)},
	})
	for _, c := range []struct {
		who, host string
		kind      ResourceType
		name      string
		want      Operations
	}{
		{"root", "1.2.3.4", Cluster, ClusterName, allOperations},
		{"alice", "1.2.3.4", Topic, "orders", SetOf(Read, Describe)},
		{"alice", "1.2.3.4", Topic, "order", 0},
		{"alice", "1.2.3.4", Group, "g", SetOf(Read, Describe)},
		{"alice", "1.2.3.4", Group, "orders", 0},
		{"bob", "10.0.0.1", Topic, "orders", SetOf(Write, Describe)},
		{"bob", "10.0.0.2", Topic, "orders", 0},
		{"carol", "1.2.3.4", Topic, "anything", allOperations},
		{"carol", "1.2.3.4", Topic, "payroll", 0},
		{"mallory", "1.2.3.4", Topic, "orders", SetOf(Read)}, // a Deny wins over what Read includes
		{"alice", "1.2.3.4", Topic, "pay", SetOf(AlterConfigs, DescribeConfigs)},
		{"alice", "10.0.0.2", Topic, "payments-1", SetOf(AlterConfigs, DescribeConfigs, Delete, Describe)},
		{"alice", "10.0.0.2", Topic, "payments", SetOf(AlterConfigs, DescribeConfigs)},
	} {
		var cache Cache
		cache.Use(s, protocol.User(c.who), c.host)
		for range 2 {
			if got := cache.Allowed(c.kind, c.name); got != c.want {
				t.Errorf("%s from %s may do %b with %v %s, want %b", c.who, c.host, got, c.kind, c.name, c.want)
			}
		}
	}
}

// A change makes another snapshot, and caches forget what they know.
func TestChanges(t *testing.T) {
	s := NewSnapshot(Policy{})
	var cache Cache
	may := func(want bool) {
		t.Helper()
		cache.Use(s, protocol.User("alice"), "::1")
		if got := cache.Allowed(Topic, "t").Has(Read); got != want {
			t.Errorf("alice may read: %v", got)
		}
	}
	may(false)
	s = s.With(map[Pattern][]Entry{topic("t"): {allow("alice", Any, Read)}})
	may(true)
	s = s.With(map[Pattern][]Entry{prefix("t"): {deny("alice", Any, Read)}})
	may(false)
	s = s.With(map[Pattern][]Entry{prefix("t"): nil})
	may(true)
}

func TestZeroAllowsNothing(t *testing.T) {
	var cache Cache
	if cache.Allowed(Topic, "t") != 0 || (Subject{}).ExplicitlyAllowed(Topic, "t") != 0 || (Subject{}).AllowsSome(Write, Topic) {
		t.Error("it allows something")
	}
	if !Unrestricted.AllowsSome(Write, Topic) || Unrestricted.Allowed(Cluster, ClusterName) != allOperations {
		t.Error("the unrestricted subject is restricted")
	}
}

func TestHost(t *testing.T) {
	for host, want := range map[string]string{
		"10.0.0.1": "10.0.0.1", "::1": "0:0:0:0:0:0:0:1", "::ffff:10.0.0.1": "10.0.0.1",
		"2001:db8::a00:1": "2001:db8:0:0:0:0:a00:1", "fe80::1%eth0": "fe80:0:0:0:0:0:0:1%eth0", "pipe": "pipe",
	} {
		if got := Host(host); got != want {
			t.Errorf("%s is %s, want %s", host, got, want)
		}
	}
}

func TestNames(t *testing.T) {
	for o := All; o <= DescribeTokens; o++ {
		if got := ParseOperation(o.String()); got != o {
			t.Errorf("%v is read as %v", o, got)
		}
	}
	for _, text := range []string{"TransactionalId", "TRANSACTIONAL_ID", "transactionalid"} {
		if got := ParseResourceType(text); got != TransactionalID {
			t.Errorf("%s is read as %v", text, got)
		}
	}
	if ParseOperation("Fly") != UnknownOperation || Operation(99).String() != "Unknown" || ParsePermission("DENY") != Deny || ParsePatternKind("prefixed") != Prefixed {
		t.Error("a name is wrong")
	}
}

func TestFilter(t *testing.T) {
	s := NewSnapshot(Policy{}).With(map[Pattern][]Entry{
		topic("ab"): {allow("alice", Any, Read), deny("bob", "h", Write)}, topic(Any): {allow("alice", Any, Read)},
		prefix("a"): {allow("alice", Any, Read)}, prefix("ab"): {allow("alice", Any, Read)}, prefix("b"): {allow("alice", Any, Read)},
		{Group, Literal, "ab"}: {allow("alice", Any, Read)},
	})
	text := func(s string) *string { return &s }
	everything := Filter{Type: AnyType, Kind: AnyKind, Operation: AnyOperation, Permission: AnyPermission}
	for _, c := range []struct {
		change func(*Filter)
		want   []string // patterns
	}{
		{func(*Filter) {}, []string{"Topic:Literal:*", "Topic:Literal:ab", "Topic:Prefixed:a", "Topic:Prefixed:ab", "Topic:Prefixed:b", "Group:Literal:ab"}},
		{func(f *Filter) { f.Name = text("ab") }, []string{"Topic:Literal:ab", "Topic:Prefixed:ab", "Group:Literal:ab"}},
		{func(f *Filter) { f.Type, f.Kind, f.Name = Topic, Match, text("ab") }, []string{"Topic:Literal:*", "Topic:Literal:ab", "Topic:Prefixed:a", "Topic:Prefixed:ab"}},
		{func(f *Filter) { f.Kind, f.Name = Prefixed, text("ab") }, []string{"Topic:Prefixed:ab"}},
		{func(f *Filter) { f.Kind, f.Name = Literal, text(Any) }, []string{"Topic:Literal:*"}},
		{func(f *Filter) { f.Permission = Deny }, []string{"Topic:Literal:ab"}},
		{func(f *Filter) { f.Operation = Write }, []string{"Topic:Literal:ab"}},
		{func(f *Filter) { f.Principal = text("User:bob") }, []string{"Topic:Literal:ab"}},
		{func(f *Filter) { f.Host = text("h") }, []string{"Topic:Literal:ab"}},
		{func(f *Filter) { f.Host = text("i") }, nil},
	} {
		f := everything
		c.change(&f)
		var got []string
		for _, p := range s.Find(&f) {
			got = append(got, p.Type.String()+":"+p.Kind.String()+":"+p.Name)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v finds %v, want %v", f, got, c.want)
		}
	}
}
