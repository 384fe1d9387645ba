package protocol_test

import (
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

func TestParsePrincipal(t *testing.T) {
	for _, want := range []protocol.Principal{protocol.Anonymous, protocol.User("CN=a,O=b:c"), {Type: "Group", Name: "g"}} {
		if got, err := protocol.ParsePrincipal(want.String()); err != nil || got != want {
			t.Errorf("%s: got %v, %v", want, got, err)
		}
	}
	for _, text := range []string{"", "alice", "User:", ":alice"} {
		if got, err := protocol.ParsePrincipal(text); err == nil {
			t.Errorf("%q: got %v, want an error", text, got)
		}
	}
}
