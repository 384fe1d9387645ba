package cluster

import (
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/admin/clients"
	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
)

func TestClientsOnATerminal(t *testing.T) {
	t.Setenv("TERM", "dumb")
	list := &clients.List{BrokerConnections: 4, Applications: []clients.Application{
		{Application: clientstatus.Application{
			Identity:    clientstatus.Identity{User: "alice", Address: "10.0.0.1", ClientID: "a\nb", Software: "kgo", Version: "1", Listener: "SSL", TLS: true},
			Connections: 2, BytesIn: 1500, BytesOut: 20, ThrottledMS: 2000,
		}},
		{Application: clientstatus.Application{
			Identity:    clientstatus.Identity{User: "bob", Address: "10.0.0.2", Listener: "OLD"},
			IdleSeconds: 3600, Written: []clientstatus.Topic{{Name: "t"}, {Name: "u"}}, OldRequests: []string{"Produce v2"},
		}},
	}}
	var out strings.Builder
	if err := printClientsForPeople(&out, list, 80); err != nil {
		t.Fatal(err)
	}
	want := `USER   CLIENT ID  CONNS  IN      OUT   THROTTLED  LAST SEEN
alice  a\nb           2  1.5 kB  20 B  2 s        0 s ago
    kgo 1 from 10.0.0.1 on SSL
bob    -              0  0 B     0 B   0 s        1 h ago
    unknown software from 10.0.0.2 on OLD; writes t, u; old requests: Produce v2; no TLS
2 applications in the last 25 hours; --all also shows 4 connections between brokers
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}
