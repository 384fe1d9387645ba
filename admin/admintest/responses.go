package admintest

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has the responses of a mock of a large cluster. The mock stores nothing. Brokers, topics and groups are numbered from
// 0, and each response is computed from those numbers and from the cluster's size.

// versions has the highest version of each request that the mock knows.
var versions = map[kmsg.Key]int16{
	kmsg.ApiVersions: 4, kmsg.Metadata: 12, kmsg.DescribeConfigs: 4, kmsg.DescribeLogDirs: 4, kmsg.ListOffsets: 7, kmsg.ListGroups: 4,
	kmsg.FindCoordinator: 4, kmsg.OffsetFetch: 8, kmsg.DescribeGroups: 5, kmsg.DescribeACLs: 3, kmsg.DescribeClientQuotas: 1,
	kmsg.ListPartitionReassignments: 0, kmsg.AlterPartitionAssignments: 0,
}

// respond returns nil for a request that the mock does not know.
func (c *Cluster) respond(broker int, req kmsg.Request) kmsg.Response {
	switch req := req.(type) {
	case *kmsg.ApiVersionsRequest:
		resp := kmsg.NewPtrApiVersionsResponse()
		for key, version := range versions {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: version})
		}
		return resp
	case *kmsg.MetadataRequest:
		return c.metadata(req)
	case *kmsg.DescribeConfigsRequest:
		return describeConfigs(req)
	case *kmsg.DescribeLogDirsRequest:
		return c.logDirs(broker, req)
	case *kmsg.ListOffsetsRequest:
		return listOffsets(req)
	case *kmsg.ListGroupsRequest:
		return c.listGroups(broker)
	case *kmsg.FindCoordinatorRequest:
		return c.findCoordinators(req)
	case *kmsg.OffsetFetchRequest:
		return c.fetchOffsets(req)
	case *kmsg.DescribeGroupsRequest:
		resp := &kmsg.DescribeGroupsResponse{}
		for _, name := range req.Groups {
			resp.Groups = append(resp.Groups, kmsg.DescribeGroupsResponseGroup{Group: name, State: "Stable", ProtocolType: "consumer"})
		}
		return resp
	case *kmsg.AlterPartitionAssignmentsRequest: // the partitions of the mock cannot move
		return &kmsg.AlterPartitionAssignmentsResponse{ErrorCode: kerr.InvalidReplicaAssignment.Code}
	case *kmsg.DescribeACLsRequest:
		return c.acls()
	case *kmsg.DescribeClientQuotasRequest, *kmsg.ListPartitionReassignmentsRequest:
		return req.ResponseKind()
	}
	return nil
}

// TopicName returns the name of a topic.
func TopicName(topic int) string { return fmt.Sprintf("team.service.events-%06d", topic) }

// numberOf returns the number in the last six digits of a topic's or a group's name, or −1.
func numberOf(name string) int {
	n, err := strconv.Atoi(name[max(len(name)-6, 0):])
	if err != nil {
		return -1
	}
	return n
}

// replicas returns the three brokers of a partition. The last tenth of the brokers gets no replicas, as if they were new.
func (c *Cluster) replicas(topic, partition int) []int32 {
	used := c.Brokers - c.Brokers/10
	n := topic*c.PartitionsPerTopic + partition // the partition's number in the whole cluster
	// The leaders are assigned round-robin, and each follower is step brokers after the previous replica. step changes with each
	// round, so that the sets of replicas differ. It is at most a third of the used brokers, so that no two replicas share a broker.
	step := 1 + (n/used)%(used/3)
	return []int32{int32(n % used), int32((n + step) % used), int32((n + 2*step) % used)}
}

func (c *Cluster) port(broker int) int32 {
	return int32(netip.MustParseAddrPort(c.listeners[broker].Addr().String()).Port())
}

func (c *Cluster) metadata(req *kmsg.MetadataRequest) kmsg.Response {
	resp := &kmsg.MetadataResponse{ClusterID: new("large")}
	for id := range c.Brokers {
		resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: int32(id), Host: "127.0.0.1", Port: c.port(id)})
	}
	add := func(topic int) {
		t := kmsg.MetadataResponseTopic{
			Topic:      new(TopicName(topic)),
			Partitions: make([]kmsg.MetadataResponseTopicPartition, c.PartitionsPerTopic),
		}
		for p := range t.Partitions {
			replicas := c.replicas(topic, p)
			t.Partitions[p] = kmsg.MetadataResponseTopicPartition{Partition: int32(p), Leader: replicas[0], Replicas: replicas, ISR: replicas}
		}
		resp.Topics = append(resp.Topics, t)
	}
	for _, t := range req.Topics {
		if topic := numberOf(*t.Topic); topic >= 0 {
			add(topic)
		}
	}
	if req.Topics == nil { // all topics
		for topic := range c.Topics {
			add(topic)
		}
	}
	return resp
}

func describeConfigs(req *kmsg.DescribeConfigsRequest) kmsg.Response {
	resp := &kmsg.DescribeConfigsResponse{}
	for _, r := range req.Resources {
		described := kmsg.DescribeConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName}
		for _, c := range topicValues {
			if r.ResourceType == kmsg.ConfigResourceTypeTopic && (r.ConfigNames == nil || slices.Contains(r.ConfigNames, c.Name)) {
				if req.IncludeSynonyms {
					c.ConfigSynonyms = []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{{
						Name:   c.Name,
						Value:  c.Value,
						Source: c.Source,
					}}
				}
				described.Configs = append(described.Configs, c)
			}
		}
		resp.Resources = append(resp.Resources, described)
	}
	return resp
}

// topicValues has 35 settings, as many as a real broker reports for a topic. All but retention.ms are defaults.
var topicValues = func() (all []kmsg.DescribeConfigsResponseResourceConfig) {
	add := func(name, value string, source kmsg.ConfigSource) {
		all = append(all, kmsg.DescribeConfigsResponseResourceConfig{
			Name:       name,
			Value:      &value,
			Source:     source,
			ConfigType: kmsg.ConfigTypeLong,
		})
	}
	add("retention.ms", "86400000", kmsg.ConfigSourceDynamicTopicConfig)
	add("min.insync.replicas", "1", kmsg.ConfigSourceDefaultConfig)
	for len(all) < 35 {
		add(fmt.Sprint("some.other.setting.", len(all)), "1000", kmsg.ConfigSourceDefaultConfig)
	}
	return all
}()

// logDirs describes one nearly unlimited directory. Its logs have 1 to 100 MiB, depending on the topic.
func (c *Cluster) logDirs(broker int, req *kmsg.DescribeLogDirsRequest) kmsg.Response {
	dir := kmsg.DescribeLogDirsResponseDir{Dir: "/logs", TotalBytes: 1 << 50, UsableBytes: 1 << 49}
	if req.Topics != nil { // the mock lists logs only if all are requested
		return &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{dir}}
	}
	for topic := range c.Topics {
		var logs []kmsg.DescribeLogDirsResponseDirTopicPartition
		for p := range c.PartitionsPerTopic {
			if slices.Contains(c.replicas(topic, p), int32(broker)) {
				logs = append(logs, kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: int32(p), Size: int64(1+topic%100) << 20})
			}
		}
		if logs != nil {
			dir.Topics = append(dir.Topics, kmsg.DescribeLogDirsResponseDirTopic{Topic: TopicName(topic), Partitions: logs})
		}
	}
	return &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{dir}}
}

// listOffsets says that each partition starts at offset 0 and ends at 100.
func listOffsets(req *kmsg.ListOffsetsRequest) kmsg.Response {
	resp := &kmsg.ListOffsetsResponse{}
	for _, t := range req.Topics {
		listed := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			offset := kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition}
			if p.Timestamp == -1 { // the latest offset
				offset.Offset = 100
			}
			listed.Partitions = append(listed.Partitions, offset)
		}
		resp.Topics = append(resp.Topics, listed)
	}
	return resp
}

// listGroups lists the groups of one broker. The coordinator of group g is broker g % c.Brokers.
func (c *Cluster) listGroups(broker int) kmsg.Response {
	resp := &kmsg.ListGroupsResponse{}
	for g := broker; g < c.Groups; g += c.Brokers {
		resp.Groups = append(resp.Groups, kmsg.ListGroupsResponseGroup{
			Group:        fmt.Sprintf("group-%06d", g),
			ProtocolType: "consumer",
			GroupState:   "Stable",
		})
	}
	return resp
}

func (c *Cluster) findCoordinators(req *kmsg.FindCoordinatorRequest) kmsg.Response {
	resp := &kmsg.FindCoordinatorResponse{}
	for _, name := range req.CoordinatorKeys {
		id := max(numberOf(name), 0) % c.Brokers
		resp.Coordinators = append(resp.Coordinators, kmsg.FindCoordinatorResponseCoordinator{
			Key:    name,
			NodeID: int32(id),
			Host:   "127.0.0.1",
			Port:   c.port(id),
		})
	}
	return resp
}

// fetchOffsets gives each group one topic, with offset 90 in each partition, which is a lag of 10.
func (c *Cluster) fetchOffsets(req *kmsg.OffsetFetchRequest) kmsg.Response {
	resp := &kmsg.OffsetFetchResponse{}
	for _, g := range req.Groups {
		t := kmsg.OffsetFetchResponseGroupTopic{Topic: TopicName(numberOf(g.Group) % c.Topics)}
		for p := range c.PartitionsPerTopic {
			t.Partitions = append(t.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{Partition: int32(p), Offset: 90})
		}
		resp.Groups = append(resp.Groups, kmsg.OffsetFetchResponseGroup{Group: g.Group, Topics: []kmsg.OffsetFetchResponseGroupTopic{t}})
	}
	return resp
}

// acls returns c.ACLs ACLs, each for another topic. Each user is allowed to read seven topics.
func (c *Cluster) acls() kmsg.Response {
	resp := &kmsg.DescribeACLsResponse{}
	for i := range c.ACLs {
		allowed := kmsg.DescribeACLsResponseResourceACL{
			Principal:      fmt.Sprint("User:service-", i/7),
			Host:           "*",
			Operation:      kmsg.ACLOperationRead,
			PermissionType: kmsg.ACLPermissionTypeAllow,
		}
		resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{
			ResourceType:        kmsg.ACLResourceTypeTopic,
			ResourceName:        TopicName(i),
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			ACLs:                []kmsg.DescribeACLsResponseResourceACL{allowed},
		})
	}
	return resp
}
