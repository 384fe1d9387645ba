package acl

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

// TestNetworks has the results of CidrUtils.isInRange in Kafka 4.4.0.
func TestNetworks(t *testing.T) {
	clients := []string{"10.1.2.3", "::ffff:10.1.2.3", "10.0.0.0", "10.255.255.255", "8.1.2.3", "::1", "2001:db8::1", "fe80::1%2"}
	for network, want := range map[string][]string{
		"10.0.0.0/8":               clients[:4],
		"10.9.9.9/8":               clients[:4],
		"10.1.2.3/32":              clients[:2],
		"10.1.2.2/31":              clients[:2],
		"0.0.0.0/0":                clients[:5],
		"10.0.0.0/0":               clients[:5],
		"::/0":                     clients[5:],
		"::/64":                    {"::1"},
		"2001:DB8::5/32":           {"2001:db8::1"},
		"2001:0db8:0:0:0:0:0:0/32": {"2001:db8::1"},
		"fe80::/10":                {"fe80::1%2"},
		"::ffff:10.0.0.0/104":      nil,
		"10.0.0.0/33":              nil,
		"10/8":                     nil,
	} {
		for _, others := range []int{0, fewEntries} { // without and with the index
			filler := slices.Repeat([]Entry{allow("other", Any, Read)}, others)
			s := NewSnapshot(Policy{}).With(map[Pattern][]Entry{
				topic("t"): append([]Entry{allow("a", network, Write), allow("d", Any, Write), deny("d", network, Write)}, filler...),
			})
			for _, client := range clients {
				isIn := slices.Contains(want, client)
				for user, mayWrite := range map[string]bool{"a": isIn, "d": !isIn} {
					subject := s.Subject(protocol.User(user), Host(client))
					if subject.Allowed(Topic, "t").Has(Write) != mayWrite || subject.AllowsSome(Write, Topic) != mayWrite {
						t.Errorf("%s with %d other ACLs: %s from %s may write: want %v", network, others, user, client, mayWrite)
					}
				}
			}
		}
	}
}

func TestMalformedNetworks(t *testing.T) {
	for host, advice := range map[string]string{
		"10.0.0.0/33":         "from 0 to 32",
		"10.0.0.0/255.0.0.0":  "from 0 to 32",
		"10.0.0.0/":           "from 0 to 32",
		"2001:db8::/129":      "from 0 to 128",
		"010.0.0.0/8":         "leading zeros",
		"example.com/8":       "such as 10.0.0.0/8",
		"fe80::%eth0/10":      "leave out the zone",
		"::ffff:10.0.0.0/104": "the address 10.0.0.0",
	} {
		if _, err := parseNetwork(host); err == nil || !strings.Contains(err.Error(), advice) {
			t.Errorf("%s: got %v, want the advice %q", host, err, advice)
		}
	}
}

func TestRightsShowExceptionsWithinNetworks(t *testing.T) {
	s := NewSnapshot(Policy{}).With(map[Pattern][]Entry{topic("t"): {
		allow("a", "10.0.0.0/8", Describe), deny("a", "10.1.0.0/16", All), deny("a", "10.2.0.5", All),
		allow("b", "10.3.0.0/16", Read), allow("b", "10.1.0.7", Read),
	}})
	var got []string
	for _, right := range s.Rights(protocol.User("a"), topic("t")) {
		got = append(got, fmt.Sprint(right.Host, right.Allowed))
	}
	if want := []string{"*[]", "10.0.0.0/8[Describe]", "10.1.0.0/16[]", "10.2.0.5[]"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
