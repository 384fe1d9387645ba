package web

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"
	"time"
)

// send opens a connection until the end of the test, and writes a request to it.
func send(t *testing.T, s *Server, request string) *bufio.Reader {
	t.Helper()
	c, err := net.Dial("tcp", address(s))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(time.Minute))
	if _, err := io.WriteString(c, request); err != nil {
		t.Fatal(err)
	}
	return bufio.NewReader(c)
}

func wantHealthy(t *testing.T, s *Server) {
	t.Helper()
	for _, path := range []string{"/healthz", "/readyz"} {
		if status, body, _ := get(t, &http.Client{Transport: &http.Transport{}}, "GET", s.URL()+path); status != 200 {
			t.Errorf("%s: %d %q", path, status, body)
		}
	}
}

func TestHealthWithUnfinishedBodies(t *testing.T) {
	for _, length := range []string{"Content-Length: 100", "Transfer-Encoding: chunked"} {
		s := start(t, loopback)
		for range maxConnections {
			// The server sends "100 Continue" when it waits for the body.
			if _, err := send(t, s, "POST /login HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\n"+length+"\r\n\r\n").ReadString('\n'); err != nil {
				t.Fatal(err)
			}
		}
		wantHealthy(t, s)
	}
}

func TestHealthWithSlowPages(t *testing.T) {
	s := start(t, loopback)
	s.SetConsole(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	for range maxConnections {
		if _, err := send(t, s, "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n").ReadString('\n'); err != nil {
			t.Fatal(err)
		}
	}
	wantHealthy(t, s)
}
