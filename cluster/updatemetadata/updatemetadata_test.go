package updatemetadata

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/testkit/traffic"
	"github.com/gracchus-mq/gracchus/protocol"
)

// example returns a request with every field.
func example() Request {
	return Request{
		Header: Header{ControllerID: 1, ControllerEpoch: 2, BrokerEpoch: 3},
		Topics: []cluster.TopicUpdate{
			{Name: "a", ID: protocol.TopicID{1}, Partitions: []cluster.Partition{
				{ID: 0, Leader: 1, LeaderEpoch: 4, ControllerEpoch: 5, PartitionEpoch: 6, ISR: []int32{1, 2}, Replicas: []int32{1, 2}},
				{ID: 1, Leader: 2, ISR: []int32{2}, Replicas: []int32{2, 3, 1}, OfflineReplicas: []int32{3}, ELR: []int32{1}, AfterUnclean: true},
			}},
			{Name: "b", ID: protocol.TopicID{2}, Partitions: []cluster.Partition{{ID: 7, Leader: cluster.NoLeader, Replicas: []int32{3}}}},
		},
		Brokers: []cluster.Broker{
			{ID: 1, Rack: "r", Endpoints: []cluster.Endpoint{{Listener: "CLIENTS", Host: "one", Port: 9092, SecurityProtocol: "SASL_SSL"}}},
			{ID: 2, EmptyRack: true, Endpoints: []cluster.Endpoint{{Listener: "L", Host: "two", Port: 1, SecurityProtocol: "SSL"}}},
			{ID: 4, Endpoints: []cluster.Endpoint{{Listener: "L", Host: "four", Port: 2, SecurityProtocol: "PLAINTEXT"}}},
		},
	}
}

func encodeTopic(t cluster.TopicUpdate) (topic Topics) {
	var partitions Partitions
	for i := range t.Partitions {
		partitions.Add(&t.Partitions[i])
	}
	topic.Add(t.Name, t.ID, partitions)
	return topic
}

func encode(r Request) []byte {
	e := Encoded{Header: r.Header, Brokers: EncodeBrokers(r.Brokers), Step: r.Step, Checksums: r.Checksums}
	for _, t := range r.Topics {
		e.Topics = append(e.Topics, encodeTopic(t))
	}
	return bytes.Join(e.Body(), nil)
}

// inVersion returns the example as kmsg encodes it in a version.
func inVersion(t testing.TB, version int16) []byte {
	req := &kmsg.UpdateMetadataRequest{Version: Version}
	if err := req.ReadFrom(encode(example())); err != nil {
		t.Fatal(err)
	}
	req.Version = version
	for _, topic := range req.TopicStates {
		for _, p := range topic.PartitionStates {
			p.Topic = topic.Topic
			req.PartitionStates = append(req.PartitionStates, p)
		}
	}
	for i := range req.LiveBrokers {
		b := &req.LiveBrokers[i]
		b.Host, b.Port = b.Endpoints[0].Host, b.Endpoints[0].Port
	}
	return req.AppendTo(nil)
}

// exampleIn returns the example without the fields that a version lacks.
func exampleIn(version int16) Request {
	want := example()
	if version < 7 {
		want.Topics[0].ID, want.Topics[1].ID = protocol.TopicID{}, protocol.TopicID{}
	}
	p := &want.Topics[0].Partitions[1]
	if version < 6 {
		p.ELR, p.AfterUnclean = nil, false
	}
	if version < 5 {
		want.BrokerEpoch = -1
	}
	if version < 4 {
		p.OfflineReplicas = nil
	}
	for i := range want.Brokers {
		b := &want.Brokers[i]
		if version < 2 {
			b.Rack, b.EmptyRack = "", false
		}
		if version == 0 {
			b.Endpoints[0].SecurityProtocol = "PLAINTEXT"
		}
		if version < 3 {
			b.Endpoints[0].Listener = b.Endpoints[0].SecurityProtocol
		}
	}
	return want
}

func TestAllVersions(t *testing.T) {
	for version := range int16(Version + 1) {
		body := inVersion(t, version)
		got, err := Decode(version, body)
		if want := exampleIn(version); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("version %d: %+v, error %v\nwant %+v", version, got, err, want)
		}
		for n := range len(body) {
			if _, err := Decode(version, body[:n]); err == nil {
				t.Errorf("version %d: no error for %d of %d bytes", version, n, len(body))
			}
		}
	}
}

func TestSteps(t *testing.T) {
	for step := StepChanges; step <= StepLast+1; step++ {
		sent := example()
		sent.Step = step
		if step == StepCompare {
			sent.Checksums = Checksums{1, 1 << 63}
		}
		got, err := Decode(Version, encode(sent))
		if step > StepLast {
			sent.Step = NoStep
		}
		if err != nil || !reflect.DeepEqual(got, sent) {
			t.Errorf("step %d: %+v, error %v", step, got, err)
		}
	}
}

// A broker must not learn of a part of a topic.
func TestChangesAddNoTopic(t *testing.T) {
	known := example()
	known.Topics[1].ID = protocol.TopicID{9}
	view := cluster.NewView()
	view.Apply(known.Update(view.Snapshot()))
	changes := example()
	changes.Step = StepChanges
	changes.Topics = append(changes.Topics, cluster.TopicUpdate{Name: "c", ID: protocol.TopicID{3}})
	if got := changes.Update(view.Snapshot()).Topics; len(got) != 1 || got[0].Name != "a" {
		t.Errorf("the changes are %+v, want only those of a", got)
	}
}

func TestCompareNoticesEveryDifference(t *testing.T) {
	sums := make(Checksums, 16)
	for _, topic := range example().Topics {
		sums.Add(topic.Name, encodeTopic(topic).Bytes)
	}
	if sums.Bucket("a") == sums.Bucket("b") {
		t.Fatal("the topics share a bucket")
	}
	lacking := func(change func(a *cluster.TopicUpdate, p *cluster.Partition)) []int {
		r := example()
		change(&r.Topics[0], &r.Topics[0].Partitions[1])
		view := cluster.NewView()
		view.Apply(r.Update(view.Snapshot()))
		var resp kmsg.UpdateMetadataResponse
		sums.Compare(view.Snapshot(), &resp)
		return sums.Lacking(&resp)
	}
	if got := lacking(func(*cluster.TopicUpdate, *cluster.Partition) {}); got != nil {
		t.Errorf("an equal view lacks the buckets %v", got)
	}
	for name, change := range map[string]func(*cluster.TopicUpdate, *cluster.Partition){
		"no topic":         func(a *cluster.TopicUpdate, _ *cluster.Partition) { a.Partitions = nil },
		"fewer partitions": func(a *cluster.TopicUpdate, _ *cluster.Partition) { a.Partitions = a.Partitions[:1] },
		"topic id":         func(a *cluster.TopicUpdate, _ *cluster.Partition) { a.ID[5]++ },
		"leader":           func(_ *cluster.TopicUpdate, p *cluster.Partition) { p.Leader++ },
		"leader epoch":     func(_ *cluster.TopicUpdate, p *cluster.Partition) { p.LeaderEpoch++ },
		"partition epoch":  func(_ *cluster.TopicUpdate, p *cluster.Partition) { p.PartitionEpoch++ },
		"controller epoch": func(_ *cluster.TopicUpdate, p *cluster.Partition) { p.ControllerEpoch++ },
		"ISR":              func(_ *cluster.TopicUpdate, p *cluster.Partition) { p.ISR = nil },
		"ELR":              func(_ *cluster.TopicUpdate, p *cluster.Partition) { p.ELR = nil },
		"order":            func(_ *cluster.TopicUpdate, p *cluster.Partition) { slices.Reverse(p.Replicas) },
		"offline replicas": func(_ *cluster.TopicUpdate, p *cluster.Partition) { p.OfflineReplicas = nil },
		"unclean election": func(_ *cluster.TopicUpdate, p *cluster.Partition) { p.AfterUnclean = false },
	} {
		if got := lacking(change); !slices.Equal(got, []int{sums.Bucket("a")}) {
			t.Errorf("%s: the view lacks the buckets %v, want %d", name, got, sums.Bucket("a"))
		}
	}
	// A response that says nothing does not show that the broker has anything.
	var short kmsg.UpdateMetadataResponse
	short.UnknownTags.Set(lackingTag, make([]byte, len(sums)-1))
	for _, resp := range []*kmsg.UpdateMetadataResponse{{}, &short} {
		if got := sums.Lacking(resp); len(got) != len(sums) {
			t.Errorf("%d of %d buckets are sent after the response %+v", len(got), len(sums), resp)
		}
	}
}

// What Decode accepts survives another encoding.
func FuzzDecode(f *testing.F) {
	for version := range int16(Version + 1) {
		f.Add(uint8(version), inVersion(f, version))
	}
	for _, frame := range traffic.Requests(f, int16(protocol.UpdateMetadata)) {
		header, body, err := protocol.ParseRequestHeader(frame.Bytes)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(uint8(header.Version), body)
	}
	f.Fuzz(func(t *testing.T, version uint8, body []byte) {
		got, err := Decode(int16(version%(Version+1)), body)
		if err != nil {
			return
		}
		encoded := encode(got)
		again, err := Decode(Version, encoded)
		if err != nil || !bytes.Equal(encode(again), encoded) {
			t.Errorf("%+v becomes %+v, error %v", got, again, err)
		}
	})
}

// Anybody can send a request, and the broker has reserved no memory for checksums.
func TestTooManyChecksums(t *testing.T) {
	for sent, want := range map[int]int{MaxBuckets: MaxBuckets, MaxBuckets + 1: 0} {
		got, err := Decode(Version, encode(Request{Step: StepCompare, Checksums: make(Checksums, sent)}))
		if err != nil || got.Step != StepCompare || len(got.Checksums) != want {
			t.Errorf("%d checksums: step %d with %d checksums, error %v; want %d", sent, got.Step, len(got.Checksums), err, want)
		}
	}
}
