package server

// A full overflow closes the connection that is least likely to be a broker's. For that, it keeps one list for each rank (o.byRank),
// with the oldest connection first.

// rank says how likely a connection is a broker's. It has one bit for each of two signs of a broker. The address has the higher bit,
// and so counts more, because a client can imitate a broker's requests, but cannot choose its address.
type rank uint8

const (
	actsAsBroker    rank = 1 // its last request was a broker's, or it logs in with the claim to be one
	atBrokerAddress rank = 2
	ranks                = 4
)

// recordSign records whether a connection shows a sign of a broker, and moves it to the list of its new rank.
func (o *overflow) recordSign(e *overflowEntry, sign rank, shown bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.recordSignLocked(e, sign, shown)
}

// recordSignLocked is recordSign for a caller that holds mu.
func (o *overflow) recordSignLocked(e *overflowEntry, sign rank, shown bool) {
	next := e.rank &^ sign
	if shown {
		next |= sign
	}
	if next == e.rank || e.inRank == nil { // nil: the connection has left the overflow
		return
	}
	o.byRank[e.rank].Remove(e.inRank)
	e.rank = next
	e.inRank = o.byRank[next].PushBack(e)
}

// size returns the number of connections. The caller holds mu.
func (o *overflow) size() (n int) {
	for i := range o.byRank {
		n += o.byRank[i].Len()
	}
	return n
}

// leastLikelyBroker returns the oldest connection of the lowest rank. The caller holds mu, and the overflow is not empty.
func (o *overflow) leastLikelyBroker() *overflowEntry {
	lowest := 0
	for o.byRank[lowest].Len() == 0 {
		lowest++
	}
	return o.byRank[lowest].Front().Value.(*overflowEntry)
}
