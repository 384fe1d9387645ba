package console

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
)

// groupList is what the user can see of all consumer groups.
type groupList struct {
	Groups []groupSummary           // by name
	Lags   map[string]map[int]int64 // by topic and index of the group, if that has committed offsets there
	Notes  []string
	err    error // nothing could be read
}

type groupSummary struct {
	Name     string
	State    string
	Type     string // such as consumer or connect
	Protocol string // classic or consumer
	Lag      int64  // of all partitions together; unknown if there is no committed offset
}

// groups returns all consumer groups with their lag. It is at most some seconds old.
func (r *request) groups() (*groupList, error) {
	g, err := r.session.groups.get(r.Context(), keepTime, func(ctx context.Context) *groupList { return readGroups(ctx, r) })
	if err == nil {
		err = g.err
	}
	return g, err
}

// listGroups returns the groups of all types. After an error it returns those of the brokers that have responded.
func (r *request) listGroups(ctx context.Context) ([]admin.Group, error) {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	brokers, err := r.liveBrokers(ctx)
	if err != nil {
		return nil, err
	}
	return admin.ListGroupsAt(ctx, r.client, brokers)
}

// groupsPerRequest limits the size of a response with committed offsets.
const groupsPerRequest = 200

func readGroups(ctx context.Context, r *request) *groupList {
	listed, err := r.listGroups(ctx)
	g := &groupList{}
	if err != nil {
		if len(listed) == 0 {
			g.err = err
			return g
		}
		g.Notes = append(g.Notes, "Some groups are missing: "+explain(err)+".")
	}
	coordinated := map[int32][]int{} // indexes of groups, by coordinator
	for i, one := range slices.DeleteFunc(listed, func(g admin.Group) bool { return g.Type == admin.ShareGroup }) {
		g.Groups = append(g.Groups, groupSummary{Name: one.Name, State: one.State, Type: one.ProtocolType, Protocol: one.Type, Lag: unknown})
		coordinated[one.Coordinator] = append(coordinated[one.Coordinator], i)
	}
	all := readCommits(ctx, r.client, g.Groups, coordinated)
	if all.failed > 0 {
		g.Notes = append(g.Notes, fmt.Sprintf("The lag of %s groups is missing: %s.", formatCount(all.failed), explain(all.why)))
	}
	ends, err := r.readEnds(ctx, all.commits)
	if err != nil && all.failed == 0 {
		g.Notes = append(g.Notes, "The lag does not count all partitions: "+explain(err)+".")
	}
	g.Lags = map[string]map[int]int64{}
	for _, c := range all.commits {
		inTopic := g.Lags[c.partition.topic]
		if inTopic == nil {
			inTopic = map[int]int64{}
			g.Lags[c.partition.topic] = inTopic
		}
		if _, seen := inTopic[c.group]; !seen {
			inTopic[c.group] = unknown
		}
		if end := ends[c.partition]; end >= 0 {
			lag, sum := max(end-c.offset, 0), &g.Groups[c.group].Lag
			*sum, inTopic[c.group] = max(*sum, 0)+lag, max(inTopic[c.group], 0)+lag
		}
	}
	return g
}

// commit is a committed offset.
type commit struct {
	group     int // its index in the list
	partition partition
	offset    int64
}

type partition struct {
	topic string
	id    int32
}

// commits are the committed offsets of many groups.
type commits struct {
	commits []commit
	failed  int   // the number of groups whose offsets are missing
	why     error // the last reason
}

// readCommits asks the coordinators for the offsets of their groups. The client would do the same, but
// would first look for the coordinators and for each topic, which takes longer than everything else.
func readCommits(ctx context.Context, client *kgo.Client, groups []groupSummary, coordinated map[int32][]int) (all commits) {
	var mu sync.Mutex // guards all
	var asking sync.WaitGroup
	for coordinator, indexes := range coordinated {
		asking.Go(func() {
			for part := range slices.Chunk(indexes, groupsPerRequest) {
				found := commitsOf(ctx, client.Broker(int(coordinator)), groups, part)
				mu.Lock()
				all.commits = append(all.commits, found.commits...)
				if all.failed += found.failed; found.why != nil {
					all.why = found.why
				}
				mu.Unlock()
			}
		})
	}
	asking.Wait()
	return all
}

// withTopicNames keeps an OffsetFetch request to the versions whose responses have the names of topics.
type withTopicNames struct{ *kmsg.OffsetFetchRequest }

func (withTopicNames) MaxVersion() int16 { return 9 }

// commitsOf asks one coordinator for the offsets of some groups.
func commitsOf(ctx context.Context, coordinator *kgo.Broker, groups []groupSummary, indexes []int) (all commits) {
	byName := make(map[string]int, len(indexes))
	req := kmsg.NewPtrOffsetFetchRequest()
	for _, i := range indexes {
		byName[groups[i].Name] = i
		one := kmsg.NewOffsetFetchRequestGroup()
		one.Group = groups[i].Name
		req.Groups = append(req.Groups, one)
	}
	response, err := coordinator.Request(ctx, withTopicNames{req})
	if err != nil {
		return commits{failed: len(indexes), why: err}
	}
	const manyGroups = 8 // the first version for several groups, since Kafka 3.0
	if response.GetVersion() < manyGroups {
		return commitsOneByOne(ctx, coordinator, groups, indexes)
	}
	for _, g := range response.(*kmsg.OffsetFetchResponse).Groups {
		if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
			all.failed, all.why = all.failed+1, err
			continue
		}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				all.add(byName[g.Group], t.Topic, p.Partition, p.ErrorCode, p.Offset)
			}
		}
	}
	return all
}

// commitsOneByOne asks a coordinator of Kafka before 3.0, which takes one group a request.
func commitsOneByOne(ctx context.Context, coordinator *kgo.Broker, groups []groupSummary, indexes []int) (all commits) {
	for n, i := range indexes {
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Group = groups[i].Name // all of its topics
		response, err := coordinator.Request(ctx, req)
		if err != nil {
			all.failed, all.why = all.failed+len(indexes)-n, err
			return all // the others would fail, too
		}
		r := response.(*kmsg.OffsetFetchResponse)
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			all.failed, all.why = all.failed+1, err
			continue
		}
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				all.add(i, t.Topic, p.Partition, p.ErrorCode, p.Offset)
			}
		}
	}
	return all
}

// add adds a committed offset, if there is one.
func (c *commits) add(group int, topic string, id int32, code int16, offset int64) {
	if code == 0 && offset >= 0 {
		c.commits = append(c.commits, commit{group, partition{topic, id}, offset})
	}
}

// readEnds asks the leaders for the next offsets of the partitions with commits. They are unknown if a
// leader has not responded; the error says why.
func (r *request) readEnds(ctx context.Context, commits []commit) (map[partition]int64, error) {
	ends := make(map[partition]int64, len(commits))
	for _, c := range commits {
		ends[c.partition] = unknown
	}
	if len(ends) == 0 {
		return ends, nil
	}
	meta, err := r.metadata(ctx)
	if err != nil {
		return ends, err
	}
	led := map[int32]*kmsg.ListOffsetsRequest{}
	for _, t := range meta.Topics {
		for _, p := range t.Partitions {
			if t.Topic == nil || p.Leader < 0 {
				continue
			}
			if _, wanted := ends[partition{*t.Topic, p.Partition}]; !wanted {
				continue
			}
			if led[p.Leader] == nil {
				led[p.Leader] = kmsg.NewPtrListOffsetsRequest()
			}
			req := led[p.Leader]
			if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != *t.Topic {
				topic := kmsg.NewListOffsetsRequestTopic()
				topic.Topic = *t.Topic
				req.Topics = append(req.Topics, topic)
			}
			one := kmsg.NewListOffsetsRequestTopicPartition()
			one.Partition, one.Timestamp = p.Partition, -1 // the end
			topic := &req.Topics[len(req.Topics)-1]
			topic.Partitions = append(topic.Partitions, one)
		}
	}
	var mu sync.Mutex // guards ends and why
	var why error
	var asking sync.WaitGroup
	for leader, req := range led {
		asking.Go(func() {
			response, err := r.client.Broker(int(leader)).Request(ctx, req)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				why = err
				return
			}
			for _, t := range response.(*kmsg.ListOffsetsResponse).Topics {
				for _, p := range t.Partitions {
					if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
						why = err
						continue
					}
					ends[partition{t.Topic, p.Partition}] = p.Offset
				}
			}
		})
	}
	asking.Wait()
	return ends, why
}
