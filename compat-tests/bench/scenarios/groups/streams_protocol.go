package groups

import (
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
)

// threadsPerProcess is num.stream.threads. Each thread is a member.
const threadsPerProcess = 4

// streamsTopology has a subtopology for each source topic. The first ones are stateful, and have a changelog each.
type streamsTopology struct{ sources, changelogs setup.ManyPartitions }

func (t streamsTopology) request() *kmsg.StreamsGroupHeartbeatRequestTopology {
	topology := &kmsg.StreamsGroupHeartbeatRequestTopology{}
	for i, source := range t.sources.Topics {
		sub := kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{SubtopologyID: strconv.Itoa(i), SourceTopics: []string{source}}
		if i < len(t.changelogs.Topics) {
			configs := []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}}
			sub.StateChangelogTopics = []kmsg.TopicInfo{{Topic: t.changelogs.Topics[i], Configs: configs}}
		}
		topology.Subtopologies = append(topology.Subtopologies, sub)
	}
	return topology
}

// streamsProtocol sends the heartbeats of Kafka Streams 4.3, for the members of one group.
type streamsProtocol struct {
	topology  streamsTopology
	endpoints bool           // each process has an application.server
	threads   []streamThread // by the index of the member
	tables    atomic.Int64   // responses with a table of endpoints that has active partitions
}

// streamThread is what a member remembers from its responses, besides its epoch and its tasks.
type streamThread struct {
	endpointEpoch int32
	listed        int  // active partitions in the last table of endpoints
	ready         bool // the last response had no status
}

// size counts one standby for each stateful task.
func (p *streamsProtocol) size() (active, standby int) {
	return p.topology.sources.Count(), p.topology.changelogs.Count()
}

func (p *streamsProtocol) heartbeat(m *assignee, epoch int32, report *assignment) (heartbeatReply, error) {
	thread := &p.threads[m.index]
	request := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	if epoch == joinEpoch {
		*thread = streamThread{endpointEpoch: -1}
		p.introduce(request, m.index/threadsPerProcess)
		report = &assignment{}
	}
	request.Group, request.MemberID, request.MemberEpoch = m.group.name, m.id, epoch
	request.EndpointInformationEpoch = thread.endpointEpoch
	if report != nil {
		request.ActiveTasks, request.StandbyTasks, request.WarmupTasks = taskIDs(report.active), taskIDs(report.standby), taskIDs(nil)
	}
	response, err := m.Ask(countingRequest{request})
	if err != nil {
		return heartbeatReply{}, err
	}
	r := response.(*countedResponse)
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		return heartbeatReply{}, err
	}
	// Java also acknowledges its first assignment if that is empty, and a change in whether the group is ready.
	ready := len(r.Status) == 0
	reply := heartbeatReply{epoch: r.MemberEpoch, acknowledge: epoch == joinEpoch || ready != thread.ready}
	if r.ActiveTasks != nil {
		reply.assignment = &assignment{active: tasksOf(r.ActiveTasks), standby: tasksOf(r.StandbyTasks)}
	}
	thread.ready = ready
	thread.endpointEpoch = r.EndpointInformationEpoch
	if r.listed > 0 {
		p.tables.Add(1)
		thread.listed = r.listed
	}
	return reply, nil
}

// introduce sets the fields that only a join has. A process keeps its id and its endpoint in a restart.
func (p *streamsProtocol) introduce(join *kmsg.StreamsGroupHeartbeatRequest, process int) {
	join.Topology = p.topology.request()
	join.RebalanceTimeoutMillis = int32(timeout.Rebalance.Milliseconds())
	join.ProcessID = kmsg.StringPtr(fmt.Sprintf("00000000-0000-4000-8000-%012d", process))
	join.ClientTags = []kmsg.StreamsGroupHeartbeatRequestClientTag{}
	if p.endpoints {
		join.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: fmt.Sprintf("app-%d.example", process), Port: 8080}
	}
}

func (*streamsProtocol) describe(m *assignee) (state string, members int, err error) {
	request := kmsg.NewPtrStreamsGroupDescribeRequest()
	request.Groups = []string{m.group.name}
	response, err := m.Ask(request)
	if err != nil {
		return "", 0, err
	}
	d := response.(*kmsg.StreamsGroupDescribeResponse).Groups[0]
	return d.State, len(d.Members), kerr.ErrorForCode(d.ErrorCode)
}

// confirmTables fails unless the last table of each member has the partitions of all tasks.
func (p *streamsProtocol) confirmTables() error {
	tasks, _ := p.size()
	i := slices.IndexFunc(p.threads, func(t streamThread) bool { return t.listed != tasks })
	if i >= 0 {
		return fmt.Errorf("the table of endpoints of member %d has %d active partitions, want %d", i, p.threads[i].listed, tasks)
	}
	return nil
}

// taskIDs never returns nil, which would mean "unchanged".
func taskIDs(tasks units) []kmsg.TaskIDs {
	ids := []kmsg.TaskIDs{}
	for subtopology, partitions := range tasks {
		ids = append(ids, kmsg.TaskIDs{SubtopologyID: subtopology, Partitions: partitions})
	}
	return ids
}

func tasksOf(ids []kmsg.TaskIDs) units {
	tasks := units{}
	for _, id := range ids {
		tasks.add(id.SubtopologyID, id.Partitions)
	}
	return tasks
}
