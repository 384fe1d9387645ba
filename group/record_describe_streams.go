package group

import (
	"github.com/gracchus-mq/gracchus/group/topology"
)

// describeStreamsValue decodes the value of a streams group's record for DescribeRecord. It replays
// the record into an empty group, and returns the fields that the record has set.
func describeStreamsValue(k recordKey, value []byte) (fields, error) {
	replayed, err := replayStreams(nil, k, value) // nil stands for a group without earlier records
	if err != nil {
		return nil, err
	}
	s := replayed.(*storedStreams)
	m := s.members[string(k.member)] // used only for the records about a member
	switch k.version {
	case keyStreamsGroup:
		g := &s.group
		return fields{
			"epoch":                  g.epoch,
			"topicsHash":             g.topicsHash,
			"validatedTopologyEpoch": g.validatedTopologyEpoch,
			"standbyReplicas":        g.standbys,
		}, nil
	case keyStreamsTargetEpoch:
		return fields{"epoch": s.targetEpoch, "assignedMs": s.assignedMS}, nil
	case keyStreamsProfile:
		return describeStreamsProfile(&m.profile), nil
	case keyStreamsTarget:
		return fields{"target": describeTasks(m.target)}, nil
	case keyStreamsProgress:
		p := &m.progress
		return fields{
			"epoch":         p.epoch,
			"previousEpoch": p.previousEpoch,
			"assigned":      describeTasks(p.assigned),
			"revoking":      describeTasks(p.revoking),
		}, nil
	}
	// The only remaining type is keyStreamsTopology. Lists are empty instead of nil, so that JSON shows [] and not null.
	subtopologies := []fields{}
	for i := range s.topology.Subtopologies {
		subtopologies = append(subtopologies, describeSubtopology(&s.topology.Subtopologies[i]))
	}
	return fields{"epoch": s.topology.Epoch, "subtopologies": subtopologies}, nil
}

func describeStreamsProfile(p *streamsProfile) fields {
	tags := map[string]string{}
	for _, tag := range p.tags {
		tags[tag.Key] = tag.Value
	}
	described := fields{
		"rack":               p.rack,
		"client":             p.clientID,
		"host":               p.clientHost,
		"rebalanceTimeoutMs": p.rebalanceTimeoutMS,
		"topologyEpoch":      p.topologyEpoch,
		"process":            p.process,
		"endpoint":           nil,
		"tags":               tags,
	}
	if p.endpoint != nil {
		described["endpoint"] = fields{"host": p.endpoint.Host, "port": p.endpoint.Port}
	}
	return described
}

// describeTasks returns the partitions of the tasks by role (active or standby) and subtopology.
func describeTasks(tasks taskSet) fields {
	var byRole [standby + 1]map[string][]int32
	for role := range byRole {
		byRole[role] = map[string][]int32{}
	}
	// Each chunk has the tasks of one role and subtopology.
	for first, partitions := range tasks.numbersByChunk() {
		byRole[first.role][first.subtopology] = partitions
	}
	return fields{"active": byRole[active], "standby": byRole[standby]}
}

func describeSubtopology(s *topology.Subtopology) fields {
	groups := []fields{}
	for _, g := range s.CopartitionGroups {
		groups = append(groups, fields{"sources": g.Sources, "repartitionSources": g.RepartitionSources})
	}
	return fields{
		"id":                 s.ID,
		"sources":            s.Sources,
		"repartitionSources": describeInternalTopics(s.RepartitionSources),
		"repartitionSinks":   s.RepartitionSinks,
		"changelogs":         describeInternalTopics(s.Changelogs),
		"copartitionGroups":  groups,
	}
}

func describeInternalTopics(topics []topology.Topic) []fields {
	described := []fields{}
	for _, t := range topics {
		configs := map[string]string{}
		for _, c := range t.Configs {
			configs[c.Name] = c.Value
		}
		described = append(described, fields{
			"name":              t.Name,
			"partitions":        t.Partitions,
			"replicationFactor": t.ReplicationFactor,
			"configs":           configs,
		})
	}
	return described
}
