package quota

import (
	"crypto/sha256"
)

// Name is the user or the client id for which a quota is set. It is one exact name, or Others. The zero value means that the
// quota names no user, or no client id.
type Name struct {
	value string
	kind  nameKind
}

type nameKind int8

const (
	none nameKind = iota // the zero Name
	exact
	others
)

// Named returns the name of one user, client id or address.
func Named(name string) Name { return Name{name, exact} }

// Others stands for all names without a quota of their own: <default> in Kafka.
var Others = Name{kind: others}

// maxName limits the length of a name in memory, in bytes. The broker counts the usage of up to MaxCounters clients, each under its
// name. A client id can have 32 KiB, so the full names could take more than a gigabyte.
const maxName = 256

// short returns the name, or its hash if it is longer than maxName.
func (n Name) short() Name {
	if len(n.value) > maxName {
		sum := sha256.Sum256([]byte(n.value))
		n.value = string(sum[:])
	}
	return n
}

// Entity is what quotas are set for: a user, a client id, or both. It is comparable.
type Entity struct{ User, ClientID Name }

// limits are the quotas of one entity. Kinds without a quota are negative.
type limits [numClientKinds]float64

var noLimits = limits{-1, -1, -1, -1}

// parseLimits reads the quotas among the properties of an entity, and ignores the others.
func parseLimits(values map[string]string) (limits, error) {
	l := noLimits
	for kind, p := range Properties {
		text, set := values[p.Name]
		if !set {
			continue
		}
		value, err := p.Parse(text)
		if err != nil {
			return noLimits, err
		}
		l[kind] = value
	}
	return l, nil
}

// find returns the quota that applies to a user with a client id. It looks for quotas in Kafka's
// order, the most specific one first. limit is negative if there is none. The result countedAs says who shares the
// quota: if it is set for a user alone, the usage of all client ids of this user counts together.
func find(set map[Entity]limits, kind Kind, user, clientID string) (limit float64, countedAs Entity) {
	u := Named(user)
	c := Named(clientID)
	inOrder := [...]Entity{
		{u, c}, {u, Others}, {u, Name{}},
		{Others, c}, {Others, Others}, {Others, Name{}},
		{Name{}, c}, {Name{}, Others},
	}
	for _, e := range inOrder {
		l, ok := set[e]
		if !ok || l[kind] < 0 {
			continue
		}
		if e.ClientID.kind != none && clientID == "" {
			continue // as in Kafka, quotas of client ids apply only to clients that have one
		}
		// countedAs gets the client's real names, also where e has Others: a default quota applies to each user or client id separately.
		if e.User.kind != none {
			countedAs.User = u
		}
		if e.ClientID.kind != none {
			countedAs.ClientID = c
		}
		return l[kind], countedAs
	}
	return -1, Entity{}
}
