package controller

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/cluster/updatemetadata"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// received holds what one broker has received since the last call of takeReceived.
type received struct {
	brokers string
	roles   map[string]string
	isNew   map[string]bool
	states  map[string]string
	stops   map[string]string
}

// fakeBrokers implements peer.Sender. It checks each request, records its content, and answers
// without an error unless failing has one.
type fakeBrokers struct {
	t    testing.TB
	self int32

	mu          sync.Mutex
	received    map[int32]*received
	unreachable map[int32]bool
	failing     map[int32]map[string]int16 // error code by broker and partition
	ends        map[int32]map[string]int64 // log end offsets by broker and partition
	epochs      map[int32]int64            // of the latest registrations
	gone        map[int32]bool             // brokers whose registration has ended
	requests    int
	steps       map[updatemetadata.Step]int // UpdateMetadata requests
	knowledge   map[int32]*brokerKnowledge  // what each broker's process knows
	leaders     map[leaderEpoch]int32       // every leader that a request has named
}

// leaderEpoch identifies one leader epoch of one partition.
type leaderEpoch struct {
	topic            protocol.TopicID
	partition, epoch int32
}

// brokerKnowledge is what a broker keeps of the requests while its process runs.
type brokerKnowledge struct {
	roles  map[string]string
	epochs map[string]int32 // leader epoch of each role
	states map[string]string
	ids    map[string]protocol.TopicID
	live   []int32
	view   *cluster.View
}

func newKnowledge() *brokerKnowledge {
	return &brokerKnowledge{roles: map[string]string{}, epochs: map[string]int32{}, states: map[string]string{}, ids: map[string]protocol.TopicID{}, view: cluster.NewView()}
}

// registered records a new registration. The controller's first request with that epoch may
// arrive earlier and has the same effect.
func (f *fakeBrokers) registered(id int32, epoch int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.begin(id, epoch)
}

// epochOf returns the broker epoch of the latest registration.
func (f *fakeBrokers) epochOf(id int32) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.epochs[id]
}

func (f *fakeBrokers) begin(id int32, epoch int64) {
	if epoch <= f.epochs[id] {
		return
	}
	f.epochs[id], f.gone[id] = epoch, false
	if f.knowledge[id] == nil || id != f.self { // broker 1 keeps running when its session changes
		f.knowledge[id] = newKnowledge()
	}
}

// decoded returns a request as kmsg decodes it.
func decoded(t testing.TB, req kmsg.Request) kmsg.Request {
	encoded, ok := req.(*peer.Encoded)
	if !ok {
		return req
	}
	req = kmsg.RequestForKey(encoded.Key())
	req.SetVersion(encoded.GetVersion())
	body := encoded.AppendTo(nil)
	if err := req.ReadFrom(body); err != nil || !bytes.Equal(req.AppendTo(nil), body) {
		t.Errorf("kmsg encodes %T in another way; error %v", req, err)
	}
	return req
}

func (f *fakeBrokers) Send(ctx context.Context, to peer.Target, req kmsg.Request) (kmsg.Response, error) {
	req = decoded(f.t, req)
	f.mu.Lock()
	defer f.mu.Unlock()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if f.unreachable[to.Broker] {
		return nil, peer.ErrDisconnected
	}
	f.begin(to.Broker, brokerEpochOf(req))
	if f.gone[to.Broker] {
		return nil, peer.ErrDisconnected
	}
	if q, ok := req.(*kmsg.OffsetForLeaderEpochRequest); ok {
		return f.logEnds(to.Broker, q), nil
	}
	f.requests++
	if to.Purpose != peer.FromController || to.Endpoint.Listener != "INTERNAL" || to.Endpoint.Host != fmt.Sprint("b", to.Broker) {
		f.t.Errorf("request to the wrong target %v", to)
	}
	b := f.received[to.Broker]
	if b == nil {
		b = &received{roles: map[string]string{}, isNew: map[string]bool{}, states: map[string]string{}, stops: map[string]string{}}
		f.received[to.Broker] = b
	}
	switch r := req.(type) {
	case *kmsg.LeaderAndISRRequest:
		return f.leaderAndISR(to.Broker, b, r), nil
	case *kmsg.UpdateMetadataRequest:
		return f.updateMetadata(to.Broker, b, r), nil
	case *kmsg.StopReplicaRequest:
		return f.stopReplica(to.Broker, b, r), nil
	}
	f.t.Errorf("unexpected request %T", req)
	return nil, errors.New("unexpected request")
}

// logEnds answers a request for log end offsets.
func (f *fakeBrokers) logEnds(id int32, req *kmsg.OffsetForLeaderEpochRequest) kmsg.Response {
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	for _, t := range req.Topics {
		out := kmsg.OffsetForLeaderEpochResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			end := f.ends[id][fmt.Sprint(t.Topic, "-", p.Partition)]
			out.Partitions = append(out.Partitions, kmsg.OffsetForLeaderEpochResponseTopicPartition{Partition: p.Partition, LeaderEpoch: 0, EndOffset: end})
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// replace removes the states of an earlier topic with the same name.
func (k *brokerKnowledge) replace(topic string, id protocol.TopicID) {
	if k.ids[topic] != id {
		k.ids[topic] = id
		maps.DeleteFunc(k.states, func(name, _ string) bool { return strings.HasPrefix(name, topic+"-") })
	}
}

func brokerEpochOf(req kmsg.Request) int64 {
	switch r := req.(type) {
	case *kmsg.LeaderAndISRRequest:
		return r.BrokerEpoch
	case *kmsg.UpdateMetadataRequest:
		return r.BrokerEpoch
	case *kmsg.StopReplicaRequest:
		return r.BrokerEpoch
	}
	return -1
}

func (f *fakeBrokers) header(to int32, controller int32, brokerEpoch int64, kraft bool) int16 {
	if controller != f.self || kraft {
		f.t.Errorf("request from controller %d, KRaft %v; want %d and false", controller, kraft, f.self)
	}
	if brokerEpoch < f.epochs[to] {
		return kerr.StaleBrokerEpoch.Code
	}
	return 0
}

func (f *fakeBrokers) leaderAndISR(id int32, b *received, r *kmsg.LeaderAndISRRequest) kmsg.Response {
	resp := kmsg.NewPtrLeaderAndISRResponse()
	resp.ErrorCode = f.header(id, r.ControllerID, r.BrokerEpoch, r.IsKRaftController)
	if r.Type != 0 {
		f.t.Errorf("LeaderAndIsr of type %d, want 0", r.Type)
	}
	if resp.ErrorCode != 0 {
		return resp
	}
	for _, topic := range r.TopicStates {
		answer := kmsg.NewLeaderAndISRResponseTopic()
		answer.TopicID = topic.TopicID
		for _, p := range topic.PartitionStates {
			name := fmt.Sprint(topic.Topic, "-", p.Partition)
			if string(topic.TopicID[:len(topic.Topic)]) != topic.Topic && !strings.HasPrefix(topic.Topic, "old") {
				f.t.Errorf("%s has topic id %q", name, topic.TopicID)
			}
			if !slices.Contains(p.Replicas, id) {
				f.t.Errorf("broker %d received a role in %s, but has no replica", id, name)
			}
			text := fmt.Sprintf("leader=%d epoch=%d isr=%s replicas=%s zv=%d", p.Leader, p.LeaderEpoch, joinIDs(p.ISR), joinIDs(p.Replicas), p.ZKVersion)
			at := leaderEpoch{topic.TopicID, p.Partition, p.LeaderEpoch}
			if other, known := f.leaders[at]; known && other != p.Leader {
				f.t.Errorf("%s has the leaders %d and %d in epoch %d", name, other, p.Leader, p.LeaderEpoch)
			}
			f.leaders[at] = p.Leader
			if len(p.AddingReplicas)+len(p.RemovingReplicas) > 0 {
				text += fmt.Sprintf(" adding=%s removing=%s", joinIDs(p.AddingReplicas), joinIDs(p.RemovingReplicas))
			}
			if p.LeaderRecoveryState != 0 {
				text += " recovering"
			}
			b.roles[name] = text
			k := f.knowledge[id]
			if old, known := k.epochs[name]; !known || p.LeaderEpoch >= old {
				k.roles[name], k.epochs[name] = fmt.Sprintf("leader=%d epoch=%d", p.Leader, p.LeaderEpoch), p.LeaderEpoch
			} else {
				f.t.Errorf("broker %d received leader epoch %d of %s after %d", id, p.LeaderEpoch, name, old)
			}
			b.isNew[name] = b.isNew[name] || p.IsNew
			if slices.Contains(f.knowledge[id].live, p.Leader) && !slices.ContainsFunc(r.LiveLeaders, func(l kmsg.LeaderAndISRRequestLiveLeader) bool {
				return l.BrokerID == p.Leader && l.Host == fmt.Sprint("b", p.Leader) && l.Port == 9093
			}) {
				f.t.Errorf("leader %d of %s is missing in the live leaders %v", p.Leader, name, r.LiveLeaders)
			}
			part := kmsg.NewLeaderAndISRResponseTopicPartition()
			part.Partition, part.ErrorCode = p.Partition, f.failing[id][name]
			answer.Partitions = append(answer.Partitions, part)
		}
		resp.Topics = append(resp.Topics, answer)
	}
	return resp
}

func (f *fakeBrokers) updateMetadata(id int32, b *received, r *kmsg.UpdateMetadataRequest) kmsg.Response {
	resp := kmsg.NewPtrUpdateMetadataResponse()
	resp.ErrorCode = f.header(id, r.ControllerID, r.BrokerEpoch, r.IsKRaftController)
	if resp.ErrorCode != 0 {
		return resp
	}
	var live []int32
	for _, broker := range r.LiveBrokers {
		live = append(live, broker.ID)
		if len(broker.Endpoints) != 2 || broker.Endpoints[0].ListenerName != "CLIENTS" || broker.Endpoints[0].SecurityProtocol != 3 || broker.Endpoints[1].SecurityProtocol != 0 {
			f.t.Errorf("endpoints of broker %d: %v", broker.ID, broker.Endpoints)
		}
	}
	f.knowledge[id].live = live
	b.brokers = fmt.Sprintf("brokers %s controller epoch %d", joinIDs(live), r.ControllerEpoch)
	applied := f.applyToView(f.knowledge[id].view, r, resp)
	for _, topic := range r.TopicStates {
		if !applied[topic.Topic] {
			continue
		}
		f.knowledge[id].replace(topic.Topic, topic.TopicID)
		for _, p := range topic.PartitionStates {
			text := fmt.Sprintf("leader=%d epoch=%d isr=%s zv=%d", p.Leader, p.LeaderEpoch, joinIDs(p.ISR), p.ZKVersion)
			if p.Leader == -2 {
				text = "deleted"
			} else if len(p.OfflineReplicas) > 0 {
				text += " offline=" + joinIDs(p.OfflineReplicas)
			}
			name := fmt.Sprint(topic.Topic, "-", p.Partition)
			b.states[name] = text
			f.knowledge[id].states[name] = text
			if p.Leader == -2 {
				delete(f.knowledge[id].states, name)
			}
		}
	}
	return resp
}

// applyToView handles a request as a broker does, and returns the topics that it has not ignored.
func (f *fakeBrokers) applyToView(view *cluster.View, r *kmsg.UpdateMetadataRequest, resp *kmsg.UpdateMetadataResponse) map[string]bool {
	req, err := updatemetadata.Decode(r.Version, r.AppendTo(nil))
	if err != nil {
		f.t.Error(err)
	}
	f.steps[req.Step]++
	update := req.Update(view.Snapshot())
	applied := map[string]bool{}
	for _, t := range update.Topics {
		applied[t.Name] = true
	}
	view.Apply(update)
	req.Checksums.Compare(view.Snapshot(), resp)
	return applied
}

func (f *fakeBrokers) stopReplica(id int32, b *received, r *kmsg.StopReplicaRequest) kmsg.Response {
	resp := kmsg.NewPtrStopReplicaResponse()
	resp.ErrorCode = f.header(id, r.ControllerID, r.BrokerEpoch, r.IsKRaftController)
	for _, topic := range r.Topics {
		for _, p := range topic.PartitionStates {
			name := fmt.Sprint(topic.Topic, "-", p.Partition)
			if p.Delete && f.failing[id][name] == 0 && resp.ErrorCode == 0 {
				delete(f.knowledge[id].roles, name)
				delete(f.knowledge[id].epochs, name)
			}
			b.stops[name] = fmt.Sprintf("epoch=%d delete=%v", p.LeaderEpoch, p.Delete)
			part := kmsg.NewStopReplicaResponsePartition()
			part.Topic, part.Partition, part.ErrorCode = topic.Topic, p.Partition, f.failing[id][name]
			resp.Partitions = append(resp.Partitions, part)
		}
	}
	return resp
}

// takeReceived describes what brokers have received since the last call.
func (f *fakeBrokers) takeReceived() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var lines []string
	for id, b := range f.received {
		say := func(kind int, format string, args ...any) {
			lines = append(lines, fmt.Sprintf("%d|%d|%d: ", id, kind, id)+fmt.Sprintf(format, args...))
		}
		if b.brokers != "" {
			say(0, "%s", b.brokers)
		}
		for name, text := range b.roles {
			if b.isNew[name] {
				text += " new"
			}
			say(1, "role %s %s", name, text)
		}
		for name, text := range b.states {
			say(2, "state %s %s", name, text)
		}
		for name, text := range b.stops {
			say(3, "stop %s %s", name, text)
		}
	}
	f.received = map[int32]*received{}
	slices.Sort(lines)
	for i, line := range lines {
		lines[i] = line[strings.LastIndex(line, "|")+1:]
	}
	if len(lines) == 0 {
		return "nothing"
	}
	return strings.Join(lines, "\n")
}
