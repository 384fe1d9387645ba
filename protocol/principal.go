package protocol

import (
	"fmt"
	"strings"
)

// UserType is the type of all principals that Kafka 3.9 knows.
const UserType = "User"

// Principal is who sends a request, as in Kafka. ACLs, quotas and super.users name principals.
type Principal struct {
	Type, Name string
}

// Anonymous is the principal of clients that do not authenticate.
var Anonymous = Principal{Type: UserType, Name: "ANONYMOUS"}

// User returns the principal of a user name.
func User(name string) Principal { return Principal{Type: UserType, Name: name} }

// String returns Kafka's spelling, such as "User:alice".
func (p Principal) String() string { return p.Type + ":" + p.Name }

// ParsePrincipal parses Kafka's spelling. The type ends at the first colon, so names may have
// colons.
func ParsePrincipal(text string) (Principal, error) {
	kind, name, found := strings.Cut(text, ":")
	if !found || kind == "" || name == "" {
		return Principal{}, fmt.Errorf("%q is not a principal: write it as User:name", text)
	}
	return Principal{Type: kind, Name: name}, nil
}
