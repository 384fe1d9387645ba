package api

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file has the report on the applications that use this broker.

const (
	// maxClientsBytes limits the size of the applications in a report, in bytes of JSON. About 15,000 typical applications fit.
	maxClientsBytes = 4 << 20
	// The memory in bytes for building a report, including the copies that exist until it is encoded.
	clientCost     = 1500                // for each application
	maxClientsCost = 4 * maxClientsBytes // for the whole report
)

// prepareClientsReport checks that the request is for this broker, and reserves the memory for the report.
func prepareClientsReport(res *describedResource) (reportAccess, error) {
	if _, isValidQuery := brokerQuery(res); !isValidQuery {
		return useUsualCheck, nil
	}
	if err := res.checkBrokerID(res.ResourceName); err != nil {
		return useUsualCheck, err
	}
	if !res.sender.AllowsCluster(acl.Describe) {
		return grantOnlyReport, nil // the sender gets a report with only the field Denied, so reserve no memory
	}
	return grantOnlyReport, res.sender.Reserve(res.ctx, min(res.sender.Clients().Len()*clientCost, maxClientsCost))
}

// clientsReport has the applications that use this broker. It names only the topics that the client may describe. The query can ask for
// the applications of one user or one topic.
func clientsReport(res *describedResource) any {
	query, ok := brokerQuery(res)
	if !ok {
		return nil
	}
	if !res.sender.AuthorizeCluster(acl.Describe) {
		return clientstatus.Report{Denied: true}
	}
	visible := map[string]bool{} // caches the decisions, because the connection's own cache of rights holds fewer topics
	all := res.sender.Clients().Report(time.Now(), func(topic string) bool {
		if _, known := visible[topic]; !known {
			visible[topic] = res.sender.Allows(acl.Describe, acl.Topic, topic)
		}
		return visible[topic]
	})
	all.Applications, all.Omitted = selectClients(all.Applications, clientstatus.ParseFilter(query.Name), maxClientsBytes)
	// Name the brokers that have replicas but are down. The client gets no report from them.
	snapshot := res.view.Snapshot()
	for id := range snapshot.ReplicaCounts() {
		if _, live := snapshot.Broker(id); !live {
			all.Down = append(all.Down, id)
		}
	}
	return all
}

// selectClients returns as many applications of the filter's user as fit into room bytes. It prefers those that use the
// filter's topic, and among these the ones with open connections. omitted is how many applications that use the topic did
// not fit. Applications that do not use the topic here come last, but are included: they may use it on another broker.
func selectClients(
	all []clientstatus.Application, filter clientstatus.Filter, room int,
) (selected []clientstatus.Application, omitted int) {
	const withTopicOpen, withTopicClosed, others = 0, 1, 2
	var byRank [3][]int // indexes into all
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
	return selected, max(matches-len(selected), 0) // the matches come first, so a longer selection has all of them
}
