package assignor

import "slices"

// Range gives each subscriber of a topic consecutive partitions, in the order of g.Members. If the
// partitions cannot be divided evenly, the first subscribers get one more. Topics with the same
// number of partitions and the same subscribers are therefore divided in the same way. Range
// returns the sorted partitions of each member.
func Range(g *Group) [][]Partition {
	// Members, topics and subscriptions are represented by their indexes in g. Members that subscribe to the same topics share
	// one subscription. members[s] has the members with subscription s, and subscriptions[t] the subscriptions with topic t.
	members, subscriptions := g.subscribers()
	table := newOwners(g.Topics) // table[t][p] becomes the member that gets partition p of topic t
	var subscribers []int32
	for t, row := range table {
		if t == 0 || !slices.Equal(subscriptions[t], subscriptions[t-1]) { // otherwise the previous topic's list still holds
			subscribers = subscribers[:0]
			for _, s := range subscriptions[t] {
				subscribers = append(subscribers, members[s]...)
			}
			slices.Sort(subscribers)
		}
		if len(subscribers) == 0 {
			continue
		}
		each := len(row) / len(subscribers)
		extra := len(row) % len(subscribers)
		for i, start := 0, 0; start < len(row); i++ {
			end := start + each
			if i < extra {
				end++
			}
			for p := start; p < end; p++ {
				row[p] = subscribers[i]
			}
			start = end
		}
	}
	return table.byMember(len(g.Members))
}
