package api

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/clientstatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

const (
	// maxClientsBytes limits the applications in a report, as JSON. About 15,000 usual ones fit.
	maxClientsBytes = 4 << 20
	// The memory for making a report, with the copies until it is encoded.
	clientCost, maxClientsCost = 1500, 4 * maxClientsBytes
)

// clientsReportRights checks that the query is for this broker, and reserves the memory. The report itself says if the
// right is missing.
func clientsReportRights(q *describedResource) (applies bool, err error) {
	if _, ok := brokerQuery(q); !ok {
		return false, nil
	}
	if err := q.checkBrokerID(q.ResourceName); err != nil {
		return true, err
	}
	if !q.r.FilterCluster(acl.Describe) {
		return true, nil
	}
	return true, q.r.Reserve(q.ctx, min(q.r.Clients().Len()*clientCost, maxClientsCost))
}

// clientsReport has the applications that use this broker. It names only the topics that the client may describe.
func clientsReport(q *describedResource) any {
	query, ok := brokerQuery(q)
	if !ok {
		return nil
	}
	if !q.r.AuthorizeCluster(acl.Describe) {
		return clientstatus.Report{Denied: true}
	}
	visible := map[string]bool{} // the connection's cache of rights has room for fewer topics
	all := q.r.Clients().Report(time.Now(), func(topic string) bool {
		if _, known := visible[topic]; !known {
			visible[topic] = q.r.Allows(acl.Describe, acl.Topic, topic)
		}
		return visible[topic]
	})
	all.Applications, all.Omitted = selectClients(all.Applications, clientstatus.ParseFilter(query.Name), maxClientsBytes)
	snapshot := q.view.Snapshot()
	for id := range snapshot.ReplicaCounts() {
		if _, live := snapshot.Broker(id); !live {
			all.Down = append(all.Down, id)
		}
	}
	return all
}

// selectClients returns the applications of the filter's user that fit into room bytes. Those that use the filter's
// topic come first, and then those with connections. omitted counts the matches that do not fit.
func selectClients(all []clientstatus.Application, filter clientstatus.Filter, room int) (selected []clientstatus.Application, omitted int) {
	const withTopicOpen, withTopicClosed, others = 0, 1, 2
	var byRank [3][]int
	for i := range all {
		a := &all[i]
		rank := withTopicOpen
		switch {
		case !filter.MatchesUser(a):
			continue
		case !filter.MatchesTopic(a):
			rank = others
		case a.Connections == 0:
			rank = withTopicClosed
		}
		byRank[rank] = append(byRank[rank], i)
	}
	matches := len(byRank[withTopicOpen]) + len(byRank[withTopicClosed])
	for _, i := range slices.Concat(byRank[:]...) {
		encoded, _ := json.Marshal(&all[i]) // cannot fail
		room -= len(encoded) + len(",")
		if room < 0 {
			break
		}
		selected = append(selected, all[i])
	}
	return selected, max(matches-len(selected), 0)
}
