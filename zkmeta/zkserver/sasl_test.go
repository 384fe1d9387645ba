package zkserver_test

import (
	"errors"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/security/digestmd5"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

var users = digestmd5.Users{Service: "zookeeper", Host: "zk-sasl-md5", Passwords: map[string]string{"kafka": "secret"}}

// authenticate logs in and returns the error of the server.
func authenticate(t *testing.T, c *rawClient, user, password string) error {
	t.Helper()
	client := digestmd5.NewClient(digestmd5.Account{User: user, Password: password, Service: users.Service, Host: users.Host})
	var answer []byte
	for {
		token, done, err := client.Step(answer)
		if err != nil {
			t.Fatal(err)
		}
		if done {
			return nil
		}
		m, err := c.do(zkproto.OpSASL, &zkproto.SASLToken{Token: token}, nil)
		if err != nil {
			return err
		}
		answer = m.body.(*zkproto.SASLToken).Token
	}
}

func TestLogin(t *testing.T) {
	_, dial := startPipe(t, zkserver.Config{SASL: users.NewServer}, zkserver.NewMemStore())
	kafka, nobody := connected(t, dial(), 10*time.Second), connected(t, dial(), 10*time.Second)
	if err := authenticate(t, kafka, "kafka", "secret"); err != nil {
		t.Fatal(err)
	}
	own := []zkproto.ACL{{Perms: zkproto.PermAll, Scheme: "auth"}}
	kafka.mustDo(t, zkproto.OpCreate, &zkproto.CreateRequest{Path: "/own", ACL: own})
	acl := kafka.mustDo(t, zkproto.OpGetACL, &zkproto.PathRequest{Path: "/own"}).body.(*zkproto.GetACLResponse).ACL
	if len(acl) != 1 || acl[0] != (zkproto.ACL{Perms: zkproto.PermAll, Scheme: "sasl", ID: "kafka"}) {
		t.Errorf("ACL %v", acl)
	}
	if _, err := nobody.do(zkproto.OpGetData, &zkproto.PathWatchRequest{Path: "/own"}, nil); !errors.Is(err, zkproto.ErrNoAuth) {
		t.Errorf("a client that is not logged in reads: %v", err)
	}
	if _, err := nobody.do(zkproto.OpCreate, &zkproto.CreateRequest{Path: "/x", ACL: own}, nil); !errors.Is(err, zkproto.ErrInvalidACL) {
		t.Errorf("it owns a node: %v", err)
	}
	if err := authenticate(t, nobody, "kafka", "wrong"); !errors.Is(err, zkproto.ErrAuthFailed) {
		t.Errorf("wrong password: %v", err)
	}
	if _, err := nobody.receive(); !closed(err) {
		t.Errorf("after a wrong password: %v", err)
	}
}

// TestNoUsers checks that a server without users answers a login as ZooKeeper does.
func TestNoUsers(t *testing.T) {
	_, dial := startPipe(t, zkserver.Config{}, zkserver.NewMemStore())
	c := connected(t, dial(), 10*time.Second)
	if m := c.mustDo(t, zkproto.OpSASL, &zkproto.SASLToken{Token: []byte{}}); m.body.(*zkproto.SASLToken).Token != nil {
		t.Errorf("answer %v", m.body)
	}
}

func TestRequiredLogin(t *testing.T) {
	s, dial := startPipe(t, zkserver.Config{SASL: users.NewServer, RequireSASL: true}, zkserver.NewMemStore())
	c := connected(t, dial(), 10*time.Second)
	if _, err := c.do(zkproto.OpExists, &zkproto.PathWatchRequest{Path: "/"}, nil); !errors.Is(err, zkproto.ErrSessionClosedRequiresSASL) {
		t.Errorf("before the login: %v", err)
	}
	if _, err := c.receive(); !closed(err) {
		t.Errorf("then: %v", err)
	}
	c = connected(t, dial(), 10*time.Second)
	if err := authenticate(t, c, "kafka", "secret"); err != nil {
		t.Fatal(err)
	}
	c.mustDo(t, zkproto.OpExists, &zkproto.PathWatchRequest{Path: "/"})
	connected(t, servePipe(t, s.ServeInternal)(), 10*time.Second).mustDo(t, zkproto.OpExists, &zkproto.PathWatchRequest{Path: "/"})
}

// TestWatchesKeepSecrets checks that no kind of watch tells a client about nodes that it may not
// read. ZooKeeper had this flaw: CVE-2024-23944.
func TestWatchesKeepSecrets(t *testing.T) {
	_, dial := startPipe(t, zkserver.Config{SASL: users.NewServer}, zkserver.NewMemStore())
	kafka, nobody := connected(t, dial(), 10*time.Second), connected(t, dial(), 10*time.Second)
	if err := authenticate(t, kafka, "kafka", "secret"); err != nil {
		t.Fatal(err)
	}
	own := []zkproto.ACL{{Perms: zkproto.PermAll, Scheme: "auth"}}
	kafka.mustDo(t, zkproto.OpCreate, createRequest("/users", nil, zkproto.ModePersistent))
	kafka.mustDo(t, zkproto.OpCreate, &zkproto.CreateRequest{Path: "/users/old", ACL: own})
	nobody.mustDo(t, zkproto.OpAddWatch, &zkproto.AddWatchRequest{Path: "/users", Mode: zkproto.AddWatchPersistentRecursive})
	nobody.mustDo(t, zkproto.OpAddWatch, &zkproto.AddWatchRequest{Path: "/users/old", Mode: zkproto.AddWatchPersistent})
	kafka.mustDo(t, zkproto.OpCreate, &zkproto.CreateRequest{Path: "/users/new", ACL: own})
	kafka.mustDo(t, zkproto.OpSetData, &zkproto.SetDataRequest{Path: "/users/old", Version: zkproto.AnyVersion})
	kafka.mustDo(t, zkproto.OpDelete, &zkproto.DeleteRequest{Path: "/users/new", Version: zkproto.AnyVersion})
	var told []string
	note := func(m message) { told = append(told, m.event.Path) }
	_, err := nobody.do(zkproto.OpSetWatches, &zkproto.SetWatchesRequest{Data: []string{"/users/old"}, Exist: []string{"/users/old"}, Child: []string{"/users/old"}}, note)
	if err != nil {
		t.Fatal(err)
	}
	kafka.mustDo(t, zkproto.OpCreate, createRequest("/users/open", nil, zkproto.ModePersistent))
	if _, err := nobody.do(zkproto.OpPing, nil, note); err != nil {
		t.Fatal(err)
	}
	if len(told) != 1 || told[0] != "/users/open" {
		t.Errorf("told about %q, want only /users/open", told)
	}
}
