package zkmetatest

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/security/digestmd5"
	"github.com/gracchus-mq/gracchus/security/sasl"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// Server is a ZooKeeper server for tests.
type Server struct {
	// Dial connects to the server. It ignores the address.
	Dial Dial
	// Chroot is a path that only this test uses. It is "" for an embedded server, which no
	// other test uses.
	Chroot string
}

var chroots atomic.Int64

// Start returns the server at the address in the environment variable ZOOKEEPER_CONNECT. If
// that is not set, it starts an embedded server in memory, which stops when the test ends.
func Start(t testing.TB) *Server {
	t.Helper()
	if addr := os.Getenv("ZOOKEEPER_CONNECT"); addr != "" {
		addr, _, _ = strings.Cut(addr, ",") // only the first server of a list
		return &Server{
			Dial: func(ctx context.Context, _ string) (net.Conn, error) {
				var d net.Dialer
				return d.DialContext(ctx, "tcp", addr)
			},
			Chroot: fmt.Sprintf("/test-%d-%d-%d", time.Now().UnixMilli(), os.Getpid(), chroots.Add(1)),
		}
	}
	return Embedded(t)
}

// users can authenticate to an embedded server. Each user's password equals its name. Service and Host are the fixed values that
// ZooKeeper uses for DIGEST-MD5.
var users = digestmd5.Users{Service: "zookeeper", Host: "zk-sasl-md5", Passwords: map[string]string{"kafka": "kafka", "other": "other"}}

// SASLClient returns a SASL client for session.Config.
func SASLClient(user, password string) func(context.Context, string, string) (sasl.Client, error) {
	return func(context.Context, string, string) (sasl.Client, error) {
		return digestmd5.NewClient(digestmd5.Account{User: user, Password: password, Service: users.Service, Host: users.Host}), nil
	}
}

// Embedded starts an embedded server in memory. It works in a synctest bubble, and stops
// when the test ends.
func Embedded(t testing.TB) *Server {
	t.Helper()
	store := zkserver.NewMemStore()
	s, err := zkserver.New(zkserver.Config{TickTime: 500 * time.Millisecond, MinSessionTimeout: time.Second, SASL: users.NewServer}, store)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	l := inproc.Listen("zk")
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		if err := s.Stop(context.Background()); err != nil {
			t.Errorf("stop the embedded server: %v", err)
		}
		<-served
		store.Close()
	})
	return &Server{
		Dial: func(ctx context.Context, _ string) (net.Conn, error) { return l.Dial(ctx) },
	}
}
