package api

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/protocoltest"
)

// announced are the lowest and highest versions of each key in ApiVersions, in the order of the keys. The
// lowest are those of Kafka 3.9, and the highest those of Kafka 4.3.
var announced = map[protocol.APIKey][2]int16{
	protocol.Produce: {0, 13}, protocol.Fetch: {0, 18}, protocol.ListOffsets: {0, 11}, protocol.Metadata: {0, 13},
	protocol.LeaderAndIsr: {0, 7}, protocol.StopReplica: {0, 4}, protocol.UpdateMetadata: {0, 8}, protocol.ControlledShutdown: {0, 3},
	protocol.OffsetCommit: {0, 10}, protocol.OffsetFetch: {0, 10}, protocol.FindCoordinator: {0, 6}, protocol.JoinGroup: {0, 9},
	protocol.Heartbeat: {0, 4}, protocol.LeaveGroup: {0, 5}, protocol.SyncGroup: {0, 5}, protocol.DescribeGroups: {0, 6},
	protocol.ListGroups: {0, 5}, protocol.SaslHandshake: {0, 1}, protocol.ApiVersions: {0, 4}, protocol.CreateTopics: {0, 7},
	protocol.DeleteTopics: {0, 6}, protocol.DeleteRecords: {0, 2}, protocol.InitProducerId: {0, 5}, protocol.OffsetForLeaderEpoch: {0, 4},
	protocol.AddPartitionsToTxn: {0, 5}, protocol.AddOffsetsToTxn: {0, 4}, protocol.EndTxn: {0, 5}, protocol.WriteTxnMarkers: {0, 2},
	protocol.TxnOffsetCommit: {0, 5}, protocol.DescribeAcls: {0, 3}, protocol.CreateAcls: {0, 3}, protocol.DeleteAcls: {0, 3},
	protocol.DescribeConfigs: {0, 4}, protocol.AlterConfigs: {0, 2}, protocol.AlterReplicaLogDirs: {0, 2}, protocol.DescribeLogDirs: {0, 5},
	protocol.SaslAuthenticate: {0, 2}, protocol.CreatePartitions: {0, 3}, protocol.CreateDelegationToken: {0, 3}, protocol.RenewDelegationToken: {0, 2},
	protocol.ExpireDelegationToken: {0, 2}, protocol.DescribeDelegationToken: {0, 3}, protocol.DeleteGroups: {0, 2}, protocol.ElectLeaders: {0, 2},
	protocol.IncrementalAlterConfigs: {0, 1}, protocol.AlterPartitionReassignments: {0, 1}, protocol.ListPartitionReassignments: {0, 0}, protocol.OffsetDelete: {0, 0},
	protocol.DescribeClientQuotas: {0, 1}, protocol.AlterClientQuotas: {0, 1}, protocol.DescribeUserScramCredentials: {0, 0}, protocol.AlterUserScramCredentials: {0, 0},
	protocol.AlterPartition: {0, 3}, protocol.UpdateFeatures: {0, 2}, protocol.Envelope: {0, 0}, protocol.DescribeCluster: {0, 2},
	protocol.DescribeProducers: {0, 0}, protocol.DescribeTransactions: {0, 0}, protocol.ListTransactions: {0, 2}, protocol.AllocateProducerIds: {0, 0},
	protocol.ConsumerGroupHeartbeat: {0, 1}, protocol.ConsumerGroupDescribe: {0, 1}, protocol.ListConfigResources: {0, 1}, protocol.DescribeTopicPartitions: {0, 0},
	protocol.ShareGroupHeartbeat: {1, 1}, protocol.ShareGroupDescribe: {1, 1}, protocol.ShareFetch: {1, 2}, protocol.ShareAcknowledge: {1, 2},
	protocol.InitializeShareGroupState: {0, 0}, protocol.ReadShareGroupState: {0, 0}, protocol.WriteShareGroupState: {0, 1}, protocol.DeleteShareGroupState: {0, 0},
	protocol.ReadShareGroupStateSummary: {0, 1}, protocol.DescribeShareGroupOffsets: {0, 1}, protocol.AlterShareGroupOffsets: {0, 0}, protocol.DeleteShareGroupOffsets: {0, 0},
	protocol.StreamsGroupHeartbeat: {0, 0}, protocol.StreamsGroupDescribe: {0, 0},
}

// Clients tell the release from the keys and versions together.
func TestClientsTakeUsForKafka43(t *testing.T) {
	versions := &kversion.Versions{}
	for _, r := range newWorld(t).routes {
		versions.SetMaxKeyVersion(int16(r.Key), r.Max)
	}
	// The keys of KRaft, and of the metrics of clients.
	if got := versions.VersionGuess(kversion.SkipKeys(55, 58, 64, 80, 81, 71, 72)); got != "v4.3" {
		t.Errorf("clients take this broker for %s, want v4.3", got)
	}
	if got := versions.VersionGuess(); got != "at least v3.9" {
		t.Errorf("franz-go takes this broker for %s, want at least v3.9", got)
	}
}

func TestApiVersionsIsTheTable(t *testing.T) {
	w := newWorld(t)
	for version := range int16(5) {
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName, req.ClientSoftwareVersion = "a-client", "1.2.3"
		resp := call[*kmsg.ApiVersionsResponse](w, version, req)
		got := map[protocol.APIKey][2]int16{}
		for i, k := range resp.ApiKeys {
			got[protocol.APIKey(k.ApiKey)] = [2]int16{k.MinVersion, k.MaxVersion}
			if i > 0 && k.ApiKey <= resp.ApiKeys[i-1].ApiKey {
				t.Errorf("key %d comes after %d", k.ApiKey, resp.ApiKeys[i-1].ApiKey)
			}
		}
		if resp.ErrorCode != 0 || len(got) != len(announced) {
			t.Errorf("v%d: error %d, %d keys; want %d", version, resp.ErrorCode, len(got), len(announced))
		}
		for k, v := range announced {
			if got[k] != v {
				t.Errorf("v%d: %s has versions %v, want %v", version, k, got[k], v)
			}
		}
		if version >= 3 && resp.FinalizedFeaturesEpoch != 5 {
			t.Errorf("v%d: feature epoch %d, want 5", version, resp.FinalizedFeaturesEpoch)
		}
	}
}

func TestApiVersionsOfTheFuture(t *testing.T) {
	w := newWorld(t)
	req := kmsg.NewPtrApiVersionsRequest()
	w.send(w.conn, req, 3)
	w.receive(w.conn, req)
	// The broker does not know these versions, so it cannot read the body.
	for _, version := range []int16{5, 126, -1} {
		frame := protocoltest.Request(9, "c", req)
		frame[6], frame[7] = byte(version>>8), byte(version)
		if _, err := w.conn.Write(frame); err != nil {
			t.Fatal(err)
		}
		response, err := protocol.ReadFrame(w.conn, 1<<20, nil)
		if err != nil {
			t.Fatal(err)
		}
		resp := kmsg.NewPtrApiVersionsResponse()
		if err := resp.ReadFrom(response[4:]); err != nil {
			t.Fatal(err)
		}
		if resp.ErrorCode != kerr.UnsupportedVersion.Code || len(resp.ApiKeys) != 1 || resp.ApiKeys[0].ApiKey != int16(protocol.ApiVersions) || resp.ApiKeys[0].MaxVersion != 4 {
			t.Errorf("got %+v, want UnsupportedVersion with the versions of ApiVersions", resp)
		}
	}
}

func TestApiVersionsRefusesNames(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"", "a b", "-a", "a-", "ä"} {
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName, req.ClientSoftwareVersion = name, "1"
		if resp := call[*kmsg.ApiVersionsResponse](w, 3, req); resp.ErrorCode != kerr.InvalidRequest.Code || len(resp.ApiKeys) != 0 {
			t.Errorf("client name %q: error %d, %d keys; want InvalidRequest without keys", name, resp.ErrorCode, len(resp.ApiKeys))
		}
	}
}

// The broker answers every version of every key in the correct format. call compares each
// response with kmsg's encoding. The test sends each request with empty arrays and with
// elements.
func TestEveryVersionIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.lead("t", 2, 0)
		for _, r := range w.routes {
			if r.Key == protocol.Envelope {
				continue // the connection is closed
			}
			for version := r.Min; version <= r.Max; version++ {
				for _, fill := range []bool{false, true} {
					req := kmsg.RequestForKey(int16(r.Key))
					if d, ok := req.(interface{ Default() }); ok {
						d.Default()
					}
					if p, ok := req.(*kmsg.ProduceRequest); ok {
						p.Acks = 1 // with 0, the default, there is no answer
					}
					if _, always := req.(*kmsg.DescribeACLsRequest); fill || always {
						fillRequest(req)
					}
					call[kmsg.Response](w, version, req)
				}
			}
		}
	})
}

// fillRequest adds elements to a request's arrays.
func fillRequest(req kmsg.Request) {
	fillShareGroupRequest(req)
	name := "t"
	switch r := req.(type) {
	case *kmsg.DescribeClientQuotasRequest:
		r.Components = []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "user", Match: &name}}
	case *kmsg.AlterClientQuotasRequest:
		r.Entries = []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &name}, {Type: "client-id"}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1}},
		}}
	case *kmsg.ProduceRequest:
		*r = *produceOne(name, 0, 1, batch(2, 10))
	case *kmsg.FetchRequest:
		r.MaxBytes = 1 << 20
		p := kmsg.NewFetchRequestTopicPartition()
		p.PartitionMaxBytes = 1 << 20
		r.Topics = []kmsg.FetchRequestTopic{{Topic: name, TopicID: topicID(name), Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	case *kmsg.ListOffsetsRequest:
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp = -1
		r.ReplicaID = -1
		r.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	case *kmsg.OffsetForLeaderEpochRequest:
		p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		r.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: name, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{p}}}
	case *kmsg.MetadataRequest:
		r.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	case *kmsg.DescribeTopicPartitionsRequest:
		r.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: name}}
	case *kmsg.CreateTopicsRequest:
		t := kmsg.NewCreateTopicsRequestTopic()
		t.Topic, t.NumPartitions, t.ReplicationFactor = "new", 1, 1
		r.Topics = append(r.Topics, t)
	case *kmsg.DeleteTopicsRequest:
		r.TopicNames = []string{name}
		r.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
	case *kmsg.CreatePartitionsRequest:
		r.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 3}}
	case *kmsg.ElectLeadersRequest:
		r.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: name, Partitions: []int32{0, 1}}}
	case *kmsg.AlterPartitionRequest:
		p := kmsg.NewAlterPartitionRequestTopicPartition()
		p.NewISR, p.NewEpochISR = []int32{1}, []kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{{BrokerID: 1}}
		r.Topics = []kmsg.AlterPartitionRequestTopic{{Topic: name, TopicID: topicID(name), Partitions: []kmsg.AlterPartitionRequestTopicPartition{p}}}
	case *kmsg.DeleteRecordsRequest:
		r.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{}}}}
	case *kmsg.DescribeConfigsRequest:
		r.IncludeSynonyms, r.IncludeDocumentation = true, true
		r.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}, {ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"}}
	case *kmsg.AlterConfigsRequest:
		r.Resources = []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}}
	case *kmsg.IncrementalAlterConfigsRequest:
		r.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}}
	case *kmsg.DescribeACLsRequest: // as in Kafka, 0 closes the connection
		r.ResourceType, r.ResourcePatternType, r.Operation, r.PermissionType = 1, 3, 1, 1
	case *kmsg.OffsetCommitRequest:
		*r = *committing("g", name+"/0=1")
	case *kmsg.OffsetFetchRequest:
		*r = *fetching("g", name+"/0")
	case *kmsg.OffsetDeleteRequest:
		r.Group = "g"
		r.Topics = []kmsg.OffsetDeleteRequestTopic{{Topic: name, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}
	case *kmsg.JoinGroupRequest:
		*r = *joining("g", "member")
	case *kmsg.SyncGroupRequest:
		*r = *syncing("g", &kmsg.JoinGroupResponse{MemberID: "member"}, "member")
	case *kmsg.HeartbeatRequest:
		*r = *beating("g", "member", 1)
	case *kmsg.LeaveGroupRequest:
		r.Group, r.MemberID, r.Members = "g", "member", []kmsg.LeaveGroupRequestMember{{MemberID: "member"}}
	case *kmsg.DescribeGroupsRequest:
		r.Groups = []string{"g"}
	case *kmsg.DeleteGroupsRequest:
		r.Groups = []string{"g"}
	case *kmsg.ListGroupsRequest:
		r.StatesFilter, r.TypesFilter = []string{"Empty"}, []string{"classic"}
	case *kmsg.ApiVersionsRequest:
		r.ClientSoftwareName, r.ClientSoftwareVersion = "x", "1"
	}
}

func TestRequestsThatCannotBeRead(t *testing.T) {
	w := newWorld(t)
	for _, r := range w.routes {
		if r.Key == protocol.ApiVersions {
			continue // it has no body below version 3
		}
		for _, version := range []int16{r.Min, r.Max} {
			c := w.dial(w.brokers)
			req := kmsg.RequestForKey(int16(r.Key))
			req.SetVersion(version)
			fillRequest(req)
			frame := protocoltest.Request(1, "c", req)
			cut := frame[:len(frame)-1]
			cut[3]-- // frames may be cut anywhere; here the last byte of the body is missing
			if cut[3] == 0xff {
				cut[2]--
			}
			if _, err := c.Write(cut); err != nil {
				t.Fatal(err)
			}
			w.expectClosed(c)
			c.Close()
		}
	}
}

// Client listeners do not accept requests that only brokers send.
func TestClientListener(t *testing.T) {
	w := newWorld(t)
	for _, r := range w.routes {
		if !r.InterBroker {
			continue
		}
		c := w.dial(w.clients)
		w.send(c, kmsg.RequestForKey(int16(r.Key)), r.Max)
		w.expectClosed(c)
		c.Close()
	}
}
