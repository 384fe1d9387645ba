package server

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
)

// BenchmarkNewTLSConnections measures new connections with an ECDSA certificate, and the first request on
// each. The client's work is included; -cpuprofile separates them.
func BenchmarkNewTLSConnections(b *testing.B) {
	endpoint := encrypted(b, nil)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	srv, err := New(Config{}, []Route{echoRoute()}, []Listener{{Listener: l, Name: "SSL", Protocol: "SSL", TLS: endpoint}})
	if err == nil {
		err = srv.Start(b.Context())
	}
	if err != nil {
		b.Fatal(err)
	}
	defer srv.Stop(b.Context())
	settings := endpoint.Client("localhost")
	settings.CurvePreferences = []tls.CurveID{tls.X25519} // like Java's clients
	request, response := frame(3, 1, 1, "hello"), make([]byte, 13)
	b.ReportAllocs()
	for b.Loop() {
		c, err := tls.Dial("tcp", l.Addr().String(), settings)
		if err == nil {
			_, err = c.Write(request)
		}
		if err == nil {
			_, err = io.ReadFull(c, response)
		}
		if err != nil {
			b.Fatal(err)
		}
		c.Close()
	}
}
