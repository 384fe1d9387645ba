package api

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func (h *groupHandlers) listGroups(_ context.Context, r *server.Request, req *kmsg.ListGroupsRequest, resp *kmsg.ListGroupsResponse) error {
	list, err := h.groups.List()
	if err == nil {
		err = checkNoElection(h.replicas, protocol.ConsumerOffsetsTopic)
	}
	resp.ErrorCode = h.codes.of(err) // if some groups are still being loaded, the response has an error and lists the others
	// Evaluate the request's filters once for each possible type and state, and not for each group.
	wantedTypes := map[group.Type]bool{}
	for kind := group.Classic; kind <= group.Streams; kind++ {
		wantedTypes[kind] = matchesFilter(req.TypesFilter, kind.String())
	}
	wantedStates := map[group.State]bool{}
	for state := group.Empty; state <= group.Dead; state++ {
		// Kafka has two spellings of a state, such as NotReady (String) and not_ready (Label).
		wantedStates[state] = matchesFilter(req.StatesFilter, state.String()) || matchesFilter(req.StatesFilter, state.Label())
	}
	maySeeAll := r.AllowsCluster(acl.Describe) // the right to describe the cluster covers all groups
	for _, g := range list {
		if !wantedTypes[g.Type] || !wantedStates[g.State] {
			continue
		}
		if maySeeAll || r.Allows(acl.Describe, acl.Group, g.Group) {
			resp.Groups = append(resp.Groups, kmsg.ListGroupsResponseGroup{
				Group:        g.Group,
				ProtocolType: g.ProtocolType,
				GroupState:   g.State.String(),
				GroupType:    g.Type.String(),
			})
		}
	}
	return nil
}

// checkNoElection returns an error if this broker has been elected leader of a partition of a coordinator's topic, but
// still waits for other replicas before it takes over. The metadata already names this broker as the leader, so without an
// error a client would take an incomplete list for a complete one.
func checkNoElection(replicas *replica.Replicas, topic string) error {
	if replicas.AwaitsElection(topic) {
		return kerr.CoordinatorLoadInProgress
	}
	return nil
}

// matchesFilter reports whether the filter contains the value. An empty filter matches everything.
func matchesFilter(filter []string, value string) bool {
	return len(filter) == 0 || slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(f, value) })
}
