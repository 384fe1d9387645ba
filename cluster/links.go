package cluster

import "maps"

// Link is the link between two brokers, in both directions.
type Link struct{ Low, High int32 }

// LinkBetween returns the link between two brokers.
func LinkBetween(a, b int32) Link { return Link{min(a, b), max(a, b)} }

// Links says which links between registered brokers do not work. It is immutable. In the zero value all links work.
type Links struct {
	// Broken has the single links that do not work. None of them ends at a faulty broker.
	Broken map[Link]bool
	// Faulty has the brokers whose links all count as broken.
	Faulty map[int32]bool
}

// AllWork reports whether no link is broken.
func (l Links) AllWork() bool { return len(l.Broken)+len(l.Faulty) == 0 }

// IsBroken reports whether the link between two brokers does not work.
func (l Links) IsBroken(a, b int32) bool {
	return a != b && (l.Faulty[a] || l.Faulty[b] || l.Broken[LinkBetween(a, b)])
}

// Count returns the number of single broken links that end at a broker.
func (l Links) Count(broker int32) (n int) {
	for link := range l.Broken {
		if link.Low == broker || link.High == broker {
			n++
		}
	}
	return n
}

// Equal reports whether l and other have the same broken links and faulty brokers.
func (l Links) Equal(other Links) bool {
	return maps.Equal(l.Broken, other.Broken) && maps.Equal(l.Faulty, other.Faulty)
}
