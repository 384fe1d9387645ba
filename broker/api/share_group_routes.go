package api

import (
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// shareGroupRoutes returns the routes of share groups and of the share coordinator. computing and
// waiting are the limits of concurrent requests, as in Routes.
func shareGroupRoutes(d *Deps, codes codes, computing, waiting int) []server.Route {
	groups := d.Coordinators.ShareGroups
	heartbeat := &shareGroupHeartbeat{groups: groups, codes: codes}
	describe := &shareGroupDescribe{groups: groups, view: d.View, codes: codes}
	describeOffsets := &describeShareGroupOffsets{groups: groups, view: d.View, endOffsets: d.EndOffsets, codes: codes}
	alterOffsets := &alterShareGroupOffsets{groups: groups, view: d.View, codes: codes}
	deleteOffsets := &deleteShareGroupOffsets{groups: groups, view: d.View, codes: codes}
	states := &shareState{states: d.Coordinators.ShareClient, codes: codes}
	stateRoute := func(key protocol.APIKey, maxVersion int16) server.Route {
		return server.Route{Key: key, Min: 0, Max: maxVersion, InterBroker: true, Overlap: true, Handle: states.handle,
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.ClusterAction)}}
	}
	return []server.Route{
		{Key: protocol.ShareGroupHeartbeat, Min: 1, Max: 1, Handle: decoded(heartbeat.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read), acl.Topic: acl.SetOf(acl.Describe)}},
		{Key: protocol.ShareGroupDescribe, Min: 1, Max: 1, MaxConcurrent: computing, Handle: decoded(describe.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Describe), acl.Topic: acl.SetOf(acl.Describe)}},
		{Key: protocol.DescribeShareGroupOffsets, Min: 0, Max: 1, MaxConcurrent: waiting, Waits: true, Handle: decoded(describeOffsets.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Describe), acl.Topic: acl.SetOf(acl.Describe)}},
		{Key: protocol.AlterShareGroupOffsets, Min: 0, Max: 0, MaxConcurrent: waiting, Waits: true, Handle: decoded(alterOffsets.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read), acl.Topic: acl.SetOf(acl.Read)}},
		{Key: protocol.DeleteShareGroupOffsets, Min: 0, Max: 0, MaxConcurrent: waiting, Waits: true, Handle: decoded(deleteOffsets.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Delete), acl.Topic: acl.SetOf(acl.Read)}},

		stateRoute(protocol.InitializeShareGroupState, 0),
		stateRoute(protocol.ReadShareGroupState, 0),
		stateRoute(protocol.WriteShareGroupState, 1),
		stateRoute(protocol.DeleteShareGroupState, 0),
		stateRoute(protocol.ReadShareGroupStateSummary, 1),
	}
}
