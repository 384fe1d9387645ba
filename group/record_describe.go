package group

import (
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// fields are the contents of a record by name.
type fields = map[string]any

// recordKinds names the kinds of record, by the version of their keys.
var recordKinds = map[int16]string{
	keyOffsetOld: "offset",
	keyOffset:    "offset",
	keyGroup:     "classic-group",

	keyConsumerGroup:       "consumer-group",
	keyConsumerTopics:      "consumer-topics",
	keyConsumerProfile:     "consumer-member",
	keyConsumerRegex:       "consumer-pattern",
	keyConsumerTargetEpoch: "consumer-target-epoch",
	keyConsumerTarget:      "consumer-target",
	keyConsumerProgress:    "consumer-assignment",

	keyShareGroup:       "share-group",
	keyShareMember:      "share-member",
	keySharePartitions:  "share-partitions",
	keyShareTargetEpoch: "share-target-epoch",
	keyShareTarget:      "share-target",
	keyShareCurrent:     "share-assignment",

	keyStreamsGroup:       "streams-group",
	keyStreamsProfile:     "streams-member",
	keyStreamsTopology:    "streams-topology",
	keyStreamsTargetEpoch: "streams-target-epoch",
	keyStreamsTarget:      "streams-target",
	keyStreamsProgress:    "streams-assignment",

	keyCopy:           "mirror-offset",
	keyCopiedSettings: "mirror-settings",
}

// DescribeRecord decodes a record of __consumer_offsets into maps that can be printed as JSON.
// describedValue is nil for a tombstone. Both maps are nil if the coordinator ignores this kind of record. It ignores
// unknown kinds, and keyConsumerTopics, which only Kafka before 4.1 writes.
func DescribeRecord(key, value []byte) (describedKey, describedValue map[string]any, err error) {
	k, err := parseRecordKey(key)
	if err != nil {
		return nil, nil, err
	}
	if recordKinds[k.version] == "" || k.version == keyConsumerTopics {
		return nil, nil, nil
	}
	describedKey = fields{"kind": recordKinds[k.version], "group": string(k.group)}
	// k.member is the second string of a key. It is usually a member id, but can also be a pattern or the name of a mirror.
	switch {
	case k.hasPartition():
		describedKey["topic"] = string(k.topic)
		describedKey["partition"] = k.partition
	case k.version == keyConsumerRegex:
		describedKey["pattern"] = string(k.member)
	case k.version == keyCopiedSettings:
		describedKey["mirror"] = string(k.member)
	case k.hasMember():
		describedKey["member"] = string(k.member)
	}
	switch {
	case value == nil:
	case k.isOffset():
		var v OffsetValue
		v, err = parseOffsetValue(value)
		describedValue = fields{
			"offset":      v.Offset,
			"leaderEpoch": v.LeaderEpoch,
			"metadata":    v.Metadata,
			"commitMs":    v.CommitMS,
			"expireMs":    v.ExpireMS,
		}
	case k.isClassic():
		describedValue, err = describeClassicValue(value)
	case k.isCopy():
		describedValue, err = describeCopyValue(k, value)
	case k.isConsumer():
		describedValue, err = describeConsumerValue(k.version, value)
	case k.isStreams():
		describedValue, err = describeStreamsValue(k, value)
	default:
		describedValue, err = describeShareValue(k, value)
	}
	return describedKey, describedValue, err
}

func describeClassicValue(value []byte) (fields, error) {
	v, err := parseGroupMetadataValue(value)
	members := []fields{}
	for _, m := range v.members {
		member := fields{
			"id":                 m.id,
			"instanceId":         m.instanceID,
			"client":             m.clientID,
			"host":               m.clientHost,
			"rebalanceTimeoutMs": m.rebalanceTimeoutMS,
			"sessionTimeoutMs":   m.sessionTimeoutMS,
			"subscriptionBase64": m.subscription,
			"assignmentBase64":   m.assignment,
		}
		if assigned, ok := describeClassicAssignment(m.assignment); ok && v.protocolType == "consumer" {
			member["assignment"] = assigned
		}
		members = append(members, member)
	}
	return fields{
		"protocolType": v.protocolType,
		"generation":   v.generation,
		"protocol":     v.protocol,
		"leader":       v.leader,
		"stateMs":      v.stateMS,
		"members":      members,
	}, err
}

// describeClassicAssignment reads an assignment in the format of Kafka's consumers.
func describeClassicAssignment(b []byte) (byTopic map[string][]int32, ok bool) {
	const flexible = false // the format has no compact lengths and no tagged fields
	r := wire.NewReader(b, flexible)
	byTopic = map[string][]int32{}
	r.Int16()                   // the version does not matter, because later versions only add fields at the end
	const minTopicBytes = 2 + 4 // the lengths of the name and of the partition list; ArrayLen uses it to refuse an impossible count
	for n := r.ArrayLen(minTopicBytes); n > 0 && !r.Failed(); n-- {
		topic := string(r.String())
		byTopic[topic] = readSharePartitionNumbers(&r) // an array of partition numbers, as in the records of share groups
	}
	return byTopic, !r.Failed()
}

// describeConsumerValue decodes a record of a consumer group. kind is the version of the record's key.
func describeConsumerValue(kind int16, value []byte) (described fields, err error) {
	valueVersion, r := openValue(value)
	switch kind {
	case keyConsumerGroup:
		epoch, hash := readEpoch(&r)
		described = fields{"epoch": epoch, "topicsHash": hash}
	case keyConsumerTargetEpoch:
		epoch, ms := readEpoch(&r)
		described = fields{"epoch": epoch, "assignedMs": ms}
	case keyConsumerProfile:
		p := readConsumerProfile(&r)
		described = fields{
			"instanceId":         p.instanceID,
			"rack":               p.rack,
			"client":             p.clientID,
			"host":               p.clientHost,
			"topics":             p.topicNames,
			"pattern":            p.pattern,
			"rebalanceTimeoutMs": p.rebalanceTimeoutMS,
			"assignor":           p.assignor,
			"classic":            p.classic != nil,
		}
	case keyConsumerTarget:
		described = fields{"target": describeAssignment(readConsumerTarget(&r))}
	case keyConsumerProgress:
		p := readConsumerProgress(&r)
		described = fields{
			"epoch":         p.epoch,
			"previousEpoch": p.previousEpoch,
			"assigned":      describeAssignment(p.assigned),
			"revoking":      describeAssignment(p.revoking),
		}
	case keyConsumerRegex:
		topics, ms := readPattern(&r)
		described = fields{"topics": topics, "resolvedMs": ms}
	}
	if err := checkValue(kind, value, valueVersion, &r); err != nil { // r remembers whether one of the reads above has failed
		return nil, err
	}
	return described, nil
}

// describeAssignment returns the partitions by the id of their topic.
func describeAssignment(a assignment) map[string][]int32 {
	described := map[string][]int32{}
	for _, t := range byTopic(a) {
		described[t.ID.String()] = t.Partitions
	}
	return described
}

// describeShareValue decodes a record of a share group. It replays the record into an empty group, as a coordinator does when it
// loads the log, and then returns the fields that this kind of record sets.
func describeShareValue(k recordKey, value []byte) (fields, error) {
	replayed, err := replayShare(nil, k, value)
	if err != nil {
		return nil, err
	}
	s := replayed.(*storedShare)
	m := s.members[string(k.member)] // used only by the cases below that describe a member
	switch k.version {
	case keyShareGroup:
		return fields{"epoch": s.epoch, "topicsHash": s.hash}, nil
	case keyShareTargetEpoch:
		return fields{"epoch": s.targetEpoch}, nil
	case keyShareMember:
		return fields{"rack": m.rack, "client": m.clientID, "host": m.clientHost, "topics": m.topics}, nil
	case keyShareTarget:
		return fields{"target": describeShareTopics(m.target)}, nil
	case keyShareCurrent:
		return fields{"epoch": m.epoch, "previousEpoch": m.previousEpoch, "assigned": describeShareTopics(m.assigned)}, nil
	}
	// The remaining kind is keySharePartitions.
	topics := fields{}
	for id, t := range s.listedTopics {
		topics[id.String()] = fields{"name": t.name, "initializing": t.initializing, "initialized": t.initialized, "deleting": t.deleting}
	}
	return fields{"topics": topics}, nil
}

func describeShareTopics(topics []ShareTopic) map[string][]int32 {
	byTopic := map[string][]int32{}
	for _, t := range topics {
		byTopic[t.ID.String()] = t.Partitions
	}
	return byTopic
}
