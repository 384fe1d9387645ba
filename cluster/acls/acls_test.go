package acls

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/goleak"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// store is a broker's store with its own session.
type store struct {
	*Store
	t  *testing.T
	zk *session.Client
}

func open(t *testing.T, server *zkmetatest.Server) *store {
	t.Helper()
	zk, err := session.New(session.Config{Servers: []string{"zk:1"}, Chroot: server.Chroot, SessionTimeout: 6 * time.Second, Dial: server.Dial})
	if err != nil {
		t.Fatal(err)
	}
	s := &store{New(zkmeta.New(zk).ACLs, acl.Policy{}, slog.New(slog.DiscardHandler)), t, zk}
	zk.OnSession(s.OnSession)
	if err := zk.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *store) close() {
	if err := errors.Join(s.Stop(context.Background()), s.zk.Stop(context.Background())); err != nil {
		s.t.Error(err)
	}
}

func binding(kind acl.PatternKind, name, user string, permission acl.Permission) acl.Binding {
	return acl.Binding{Pattern: acl.Pattern{Type: acl.Topic, Kind: kind, Name: name}, Entry: acl.Entry{Principal: protocol.User(user), Host: acl.Any, Operation: acl.Read, Permission: permission}}
}

func (s *store) create(list ...acl.Binding) {
	s.t.Helper()
	if err := errors.Join(s.Create(context.Background(), list)...); err != nil {
		s.t.Fatal(err)
	}
}

// users returns who may read a topic.
func (s *store) users(topic string) string {
	var users []string
	for _, user := range []string{"a", "b", "c", "d"} {
		if s.Snapshot().Subject(protocol.User(user), "h").Allowed(acl.Topic, topic).Has(acl.Read) {
			users = append(users, user)
		}
	}
	return strings.Join(users, "")
}

// TestBrokersAgree changes ACLs on one broker, and compares the decisions of others: one that runs
// and one that starts later.
func TestBrokersAgree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := zkmetatest.Embedded(t)
		one, other := open(t, server), open(t, server)
		defer one.close()
		defer other.close()
		for _, s := range []*store{one, other} {
			if err := s.Start(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
		expect := func(want string) {
			t.Helper()
			if got := one.users("topic"); got != want { // at once
				t.Errorf("on the broker that was asked, %q may read, want %q", got, want)
			}
			synctest.Wait()
			later := open(t, server)
			defer later.close()
			if err := later.Start(context.Background()); err != nil {
				t.Fatal(err)
			}
			if got := []string{other.users("topic"), later.users("topic")}; !slices.Equal(got, []string{want, want}) {
				t.Errorf("on the others, %q may read, want %q", got, want)
			}
		}
		one.create(binding(acl.Literal, "topic", "a", acl.Allow), binding(acl.Literal, "topic", "b", acl.Allow),
			binding(acl.Literal, "topic", "c", acl.Allow), binding(acl.Prefixed, "to", "d", acl.Allow))
		expect("abcd")
		one.create(binding(acl.Literal, "topic", "a", acl.Deny), binding(acl.Literal, "topic", "a", acl.Allow))
		expect("bcd")

		// CVE-2024-27309: to remove one ACL must not lose others of the resource.
		text := func(s string) *string { return &s }
		match := acl.Filter{Type: acl.Topic, Kind: acl.Match, Name: text("topic"), Principal: text("User:d"), Operation: acl.AnyOperation, Permission: acl.AnyPermission}
		literal := acl.Filter{Type: acl.Topic, Kind: acl.Literal, Name: text("topic"), Principal: text("User:b"), Operation: acl.AnyOperation, Permission: acl.AnyPermission}
		deleted, err := other.Delete(context.Background(), []acl.Filter{match, literal, literal})
		if err != nil || len(deleted[0]) != 1 || len(deleted[1]) != 1 || len(deleted[2]) != 0 || deleted[1][0].Err != nil || deleted[1][0].Binding != binding(acl.Literal, "topic", "b", acl.Allow) {
			t.Errorf("deleted %+v, %v", deleted, err)
		}
		synctest.Wait()
		expect("c")
	})
}

func TestCreateRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, zkmetatest.Embedded(t))
		defer s.close()
		if err := s.Start(context.Background()); err != nil {
			t.Fatal(err)
		}
		errs := s.Create(context.Background(), []acl.Binding{binding(acl.Literal, "a/b", "a", acl.Allow), binding(acl.Literal, "..", "a", acl.Allow), binding(acl.Literal, "ok", "a", acl.Allow)})
		if !errors.Is(errs[0], kerr.InvalidRequest) || !errors.Is(errs[1], kerr.InvalidRequest) || errs[2] != nil {
			t.Errorf("errors %v", errs)
		}
	})
}

// A broker does not start with an ACL that it cannot read, because that may be a Deny. Later it keeps
// the previous ACLs.
func TestUnreadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := zkmetatest.Embedded(t)
		s := open(t, server)
		defer s.close()
		if err := s.Start(context.Background()); err != nil {
			t.Fatal(err)
		}
		s.create(binding(acl.Literal, "topic", "a", acl.Allow), binding(acl.Literal, "other", "a", acl.Allow))
		const path = "/kafka-acl/Topic/topic"
		write := func(op session.Op) {
			t.Helper()
			if _, err := s.zk.Do1(context.Background(), 0, op); err != nil {
				t.Fatal(err)
			}
		}
		write(session.Set(path, []byte("{"), session.AnyVersion))
		write(session.Create("/kafka-acl-changes/acl_changes_", []byte("TOPIC:topic"), session.PersistentSequential))
		synctest.Wait()
		if got := s.users("topic"); got != "a" {
			t.Errorf("%q may read", got)
		}
		// It does not hide the changes of others, even if all ACLs are read again.
		others, err := zkmeta.EncodeACLs([]acl.Entry{binding(acl.Literal, "other", "b", acl.Allow).Entry})
		if err != nil {
			t.Fatal(err)
		}
		write(session.Set("/kafka-acl/Topic/other", others, session.AnyVersion))
		write(session.Create("/kafka-acl-changes/acl_changes_", []byte("unreadable"), session.PersistentSequential))
		synctest.Wait()
		if got := s.users("topic") + " " + s.users("other"); got != "a b" {
			t.Errorf("%q may read", got)
		}
		later := open(t, server)
		defer later.close()
		if err := later.Start(context.Background()); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("the start of another broker: %v", err)
		}
	})
}
