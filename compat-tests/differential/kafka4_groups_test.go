package differential

import (
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupAPIs are like kafka4APIs, for the cases of consumer, share and streams groups. Their brokers have other properties.
var groupAPIs []api

// largestGroup is the number of members that a consumer, share or streams group can have.
const largestGroup = 4

// groupProperties make each heartbeat compute the assignment, so its response does not depend on the time.
var groupProperties = append([]string{
	"group.consumer.assignment.interval.ms=0", "group.share.assignment.interval.ms=0",
	"group.consumer.assignor.offload.enable=false", "group.share.assignor.offload.enable=false",
	fmt.Sprint("group.consumer.max.size=", largestGroup), fmt.Sprint("group.share.max.size=", largestGroup),
	"group.share.min.record.lock.duration.ms=1000",
	"group.streams.assignment.interval.ms=0", fmt.Sprint("group.streams.max.size=", largestGroup),
}, kafka4Properties...)

// newTopic creates a topic that the coordinators know. Its segment does not roll when a marker follows old records.
func (c *conversation) newTopic(name string, partitions int32) string {
	c.t.Helper()
	topic := c.create(name, partitions, [2]string{"segment.ms", fmt.Sprint(math.MaxInt64)})
	c.coordinatorsLearn()
	return topic
}

// coordinatorsLearn waits after a change of topics. Kafka's coordinators learn of it a little later than its
// broker, and no request shows when.
func (c *conversation) coordinatorsLearn() {
	if c.target.kraft {
		time.Sleep(pause)
	}
}

// The rights of the requests of consumer groups and share groups.
func init() {
	const ofMembers = "Group Read,Group Describe,Group Delete,Topic Describe,Topic Read"
	groups := []string{"acl-missing", "zzz-group"}
	perGroup := func(ask func(c *conversation, group string)) aclRequest {
		return aclRequest{ofMembers, func(c *conversation) {
			for _, group := range groups {
				ask(c, group)
			}
		}}
	}
	kafka4ACLRequests[68] = perGroup(func(c *conversation, group string) {
		c.ask(c.consumer(group, "a").at(-1))
		c.ask(c.consumer(group, "a").at(-1, subscribing("acl-read")))
		c.ask(c.consumer(group, "a").at(-1, subscribing("acl-read", "zzz-hidden")))
	})
	kafka4ACLRequests[76] = perGroup(func(c *conversation, group string) {
		w := &worker{group: group, id: "w"}
		c.ask(w.at(-1))
		c.ask(w.at(-1, "acl-read"))
		c.ask(w.at(-1, "acl-read", "zzz-hidden"))
	})
	kafka4ACLRequests[69] = aclRequest{ofMembers, func(c *conversation) {
		c.target.admin(c.t, func(a *conversation) { a.member("zzz-consumers", "a", "zzz-hidden") })
		c.norm.strip = map[string]bool{"Members": true, "Epoch": true, "AssignmentEpoch": true}
		c.ask(&kmsg.ConsumerGroupDescribeRequest{Groups: append(groups, "zzz-consumers"), IncludeAuthorizedOperations: true})
	}}
	kafka4ACLRequests[77] = aclRequest{ofMembers, func(c *conversation) {
		c.ask(&kmsg.ShareGroupDescribeRequest{GroupIDs: groups, IncludeAuthorizedOperations: true})
	}}
	// The partition does not exist, so a client with all rights changes nothing.
	session := func(c *conversation, group string) (*worker, *fetch78) {
		w := &worker{group: group, id: c.prefix}
		c.target.admin(c.t, func(a *conversation) { w.topicID = a.id("acl-read") })
		req := w.fetching()
		req.Topics[0].Partitions[0].Partition = 7
		return w, req
	}
	kafka4ACLRequests[78] = perGroup(func(c *conversation, group string) {
		_, open := session(c, group)
		c.ask(open)
	})
	kafka4ACLRequests[79] = perGroup(func(c *conversation, group string) {
		w, open := session(c, group)
		c.quietly(open)
		req := w.acknowledging(ack(0, 0, accept))
		req.Topics[0].Partitions[0].Partition = 7
		c.ask(req)
	})
	kafka4ACLRequests[90] = perGroup(func(c *conversation, group string) {
		c.shareOffsets(group, "acl-missing", 0)
		c.shareOffsets(group, "zzz-missing", 0)
	})
	kafka4ACLRequests[91] = aclRequest{ofMembers, func(c *conversation) {
		c.alterOffsets("acl-group", "acl-missing", 0, 0) // a classic group
		c.alterOffsets("acl-group", "zzz-missing", 0, 0)
	}}
	kafka4ACLRequests[92] = perGroup(func(c *conversation, group string) {
		c.ask(&kmsg.DeleteShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "acl-read"}, {Topic: "zzz-hidden"}}})
	})
	wrong := shareState{"acl-missing", [][16]byte{invented}, []int32{0}}
	for _, req := range []kmsg.Request{wrong.initialize(1, 0), wrong.read(0), wrong.write(1, 0, 0, 0), wrong.delete(), wrong.summary(-1)} {
		kafka4ACLRequests[req.Key()] = aclRequest{"Cluster ClusterAction,Cluster Alter,Group Read", func(c *conversation) {
			c.target.admin(c.t, func(a *conversation) { stateOf(a, "acl-missing", a.id("acl-read"), 0) })
			c.ask(req)
		}}
	}
}
