package light

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/updatemetadata"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

const testController = 7

const stepCompare, stepPart, stepLast = byte(updatemetadata.StepCompare), byte(updatemetadata.StepPart), byte(updatemetadata.StepLast)

// lightRig is a light broker without a socket, and the right requests for it. They are larger than the scanner's window.
type lightRig struct {
	*Broker
	metadata *kmsg.UpdateMetadataRequest
	roles    *kmsg.LeaderAndISRRequest
}

func newLightRig(kind Kind) *lightRig {
	plan := NewPlan(Size{4000, 4}, 100)
	r := &lightRig{
		Broker:   &Broker{ID: firstLightID, view: NewView(plan, firstLightID, kind)},
		metadata: &kmsg.UpdateMetadataRequest{Version: updateMetadataVersion, ControllerID: testController},
		roles:    &kmsg.LeaderAndISRRequest{Version: leaderAndISRVersion, ControllerID: testController},
	}
	for i := range plan.Brokers {
		r.metadata.LiveBrokers = append(r.metadata.LiveBrokers, kmsg.UpdateMetadataRequestLiveBroker{
			ID: plan.BrokerID(i), Endpoints: []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{{Host: "host"}},
		})
	}
	for topic, name := range plan.Topics {
		states := kmsg.UpdateMetadataRequestTopicState{Topic: name, TopicID: plan.topicID(topic)}
		roles := kmsg.LeaderAndISRRequestTopicState{Topic: name, TopicID: plan.topicID(topic)}
		for i := range plan.Each {
			replicas, epoch := plan.Replicas[topic*plan.Each+i][:], plan.leaderEpoch(topic*plan.Each+i)
			states.PartitionStates = append(states.PartitionStates, kmsg.UpdateMetadataRequestTopicPartition{
				Partition: int32(i), Leader: replicas[0], LeaderEpoch: epoch, ISR: replicas, Replicas: replicas,
			})
			if slices.Contains(replicas, r.ID) {
				roles.PartitionStates = append(roles.PartitionStates, kmsg.LeaderAndISRRequestTopicPartition{
					Partition: int32(i), Leader: replicas[0], LeaderEpoch: epoch, ISR: replicas, Replicas: replicas,
				})
			}
		}
		r.metadata.TopicStates, r.roles.TopicStates = append(r.metadata.TopicStates, states), append(r.roles.TopicStates, roles)
	}
	return r
}

// send returns the body of the response, or nil if the broker would close the connection.
func (r *lightRig) send(request kmsg.Request) []byte {
	frame := wire.Formatter.AppendRequest(nil, request, 0)[4:]
	response, err := r.respond(newScanner(bytes.NewReader(frame), len(frame), make([]byte, scanWindow)))
	if err != nil {
		return nil
	}
	return response[4+wire.FlexibleHeader:]
}

// want checks what the broker lacks, or its fault. "" means nothing.
func (r *lightRig) want(t *testing.T, controller int32, want string) {
	t.Helper()
	err := r.Lacks(controller)
	if fault := r.Fault.Load(); fault != nil {
		err = *fault
	}
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("the light broker reports %v, want %q", err, want)
	}
}

func TestLightBrokerChecksTheController(t *testing.T) {
	const state, role = "states of 3999 of 4000", "roles of 2999 of 3000"
	last := func(r *lightRig) *kmsg.UpdateMetadataRequestTopicPartition {
		return &r.metadata.TopicStates[39].PartitionStates[99]
	}
	for name, test := range map[string]struct {
		spoil func(*lightRig)
		want  string
	}{
		"all is right": {func(*lightRig) {}, ""},
		"a missing partition": {func(r *lightRig) {
			r.metadata.TopicStates[3].PartitionStates = r.metadata.TopicStates[3].PartitionStates[1:]
		}, state},
		"one partition in place of another": {func(r *lightRig) { *last(r) = r.metadata.TopicStates[39].PartitionStates[98] }, state},
		"a wrong leader":                    {func(r *lightRig) { last(r).Leader = last(r).Replicas[1] }, state},
		"an old leader epoch":               {func(r *lightRig) { last(r).LeaderEpoch-- }, state},
		"a short ISR":                       {func(r *lightRig) { last(r).ISR = last(r).ISR[:2] }, state},
		"a missing replica":                 {func(r *lightRig) { last(r).Replicas = last(r).Replicas[:2] }, state},
		"a missing role": {func(r *lightRig) {
			r.roles.TopicStates[39].PartitionStates = r.roles.TopicStates[39].PartitionStates[1:]
		}, role},
		"a wrong role":         {func(r *lightRig) { r.roles.TopicStates[0].PartitionStates[0].Leader++ }, role},
		"a missing broker":     {func(r *lightRig) { r.metadata.LiveBrokers = r.metadata.LiveBrokers[1:] }, "3 light brokers instead of 4"},
		"another controller":   {func(r *lightRig) { r.metadata.ControllerID++ }, "has not got the whole state"},
		"a wrong topic id":     {func(r *lightRig) { r.metadata.TopicStates[5].TopicID[0]++ }, "does not fit"},
		"an unknown partition": {func(r *lightRig) { last(r).Partition++ }, "does not fit"},
		"a step for Kafka":     {func(r *lightRig) { r.metadata.UnknownTags.Set(transferTag, []byte{stepLast}) }, "does not fit"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLightRig(LikeKafka)
			test.spoil(r)
			r.send(r.roles)
			r.send(r.metadata)
			r.want(t, testController, test.want)
		})
	}
}

func TestLightBrokerWaitsForNewLeaders(t *testing.T) {
	r := newLightRig(LikeKafka)
	const victim = firstLightID + 1
	r.view.ExpectCrash(victim, r.view.plan.HostedBy(victim))
	r.send(r.metadata)
	r.want(t, testController, "states of 1000 of 4000")
	for _, topic := range r.metadata.TopicStates {
		for i := range topic.PartitionStates {
			p := &topic.PartitionStates[i]
			p.ISR = slices.DeleteFunc(slices.Clone(p.ISR), func(id int32) bool { return id == victim })
			p.Leader = p.ISR[0]
			p.LeaderEpoch++
		}
	}
	r.send(r.metadata)
	r.want(t, testController, "roles of 0 of 3000")
}

func TestLightBrokerTakesTheStateInSteps(t *testing.T) {
	r := newLightRig(LikeGracchus)
	step := func(controller int32, field []byte, topics []kmsg.UpdateMetadataRequestTopicState) (lacking []byte) {
		request := *r.metadata
		request.ControllerID, request.TopicStates = controller, topics
		request.UnknownTags.Set(transferTag, field)
		response := kmsg.UpdateMetadataResponse{Version: updateMetadataVersion}
		if err := response.ReadFrom(r.send(&request)); err != nil {
			t.Fatal(err)
		}
		response.UnknownTags.Each(func(_ uint32, field []byte) { lacking = field })
		return lacking
	}
	const buckets = 1000
	compare := append([]byte{stepCompare}, make([]byte, buckets*checksumSize)...)
	if lacking := step(testController, compare, nil); lacking != nil {
		t.Errorf("a broker without a state responds with %v, want no field", lacking)
	}
	r.send(r.roles)
	step(testController, []byte{stepPart}, r.metadata.TopicStates[:20])
	step(testController, []byte{stepPart}, r.metadata.TopicStates[20:])
	r.want(t, testController, "has not got the whole state")
	step(testController, []byte{stepLast}, nil)
	r.want(t, testController, "")

	const successor = testController + 1
	r.view.ExpectNewController()
	if lacking := step(successor, compare, nil); !bytes.Equal(lacking, make([]byte, buckets)) {
		t.Errorf("a broker with the whole state responds with %v, want %d zeros", lacking, buckets)
	}
	step(successor, []byte{stepLast}, nil)
	r.want(t, successor, "roles of 0 of 3000")
	r.send(r.roles)
	r.want(t, successor, "")
}
