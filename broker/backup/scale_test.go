package backup

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// manyTopics returns a cluster with topics of some partitions, sorted. The partitions of topic t0 sort after all other topics.
func manyTopics(topics, partitions int) content {
	nodes := []Node{{Path: "/admin"}, {Path: "/admin/delete_topics"}, {Path: "/brokers"}, {Path: "/brokers/topics"}, {Path: "/config"}, {Path: "/config/topics"},
		{Path: "/cluster"}, {Path: "/cluster/id", Data: []byte(`{"version":"1","id":"abc"}`)}}
	for i := range topics {
		name := strings.TrimSuffix(fmt.Sprint("t0-", i), "-0")
		below := "/brokers/topics/" + name + "/partitions"
		nodes = append(nodes, Node{Path: below})
		var assigned []string
		for p := range partitions {
			assigned = append(assigned, fmt.Sprintf(`"%d":[1,2,3]`, p))
			state := fmt.Appendf(nil, `{"version":1,"leader":1,"leader_epoch":%d,"isr":[1,2,3],"controller_epoch":1}`, i)
			nodes = append(nodes, Node{Path: fmt.Sprint(below, "/", p)}, Node{Path: fmt.Sprint(below, "/", p, "/state"), Data: state})
		}
		nodes = append(nodes, Node{Path: "/config/topics/" + name, Data: []byte(`{"version":1,"config":{}}`)},
			Node{Path: "/brokers/topics/" + name, Data: fmt.Appendf(nil, `{"version":3,"partitions":{%s}}`, strings.Join(assigned, ","))})
	}
	slices.SortFunc(nodes, compareNodes)
	return content{Summary{Cluster: "abc"}, nodes}
}

// counted returns a session, and the number of its requests.
func counted(t *testing.T, dial zkmetatest.Dial) (*session.Client, *atomic.Int64) {
	relay, requests := zkmetatest.NewRelay(dial), new(atomic.Int64)
	relay.LoseRequest(func(zkproto.Op) bool {
		requests.Add(1)
		return false
	})
	return connect(t, relay.Dial), requests
}

func TestManyZnodesNeedFewRequests(t *testing.T) {
	cluster := manyTopics(branchesPerRead+100, 2)
	most := int64(len(cluster.nodes) / 35)
	zk, requests := counted(t, zkmetatest.Embedded(t).Dial)
	if err := createAll(t.Context(), zk, cluster.nodes); err != nil {
		t.Fatal(err)
	}
	requests.Store(0)
	saved := take(t, zk)
	if n := requests.Swap(0); n > most || listing(saved.nodes) != listing(cluster.nodes) {
		t.Fatalf("%d requests have saved %d of %d znodes, or in another order", n, len(saved.nodes), len(cluster.nodes))
	}
	existing, err := Survey(t.Context(), zk)
	if err != nil || existing.Topics != saved.Topics || len(existing.nodes) > 10 {
		t.Fatalf("the survey has %d topics, and keeps %d znodes: %v", existing.Topics, len(existing.nodes), err)
	}
	if err := Restore(t.Context(), zk, saved.snapshot(t), existing); err != nil {
		t.Fatal(err)
	}
	if n := requests.Load(); n > 3*most {
		t.Errorf("%d requests have replaced %d znodes", n, len(cluster.nodes))
	}
	restored := take(t, zk).nodes
	for _, n := range cluster.nodes {
		if find(restored, n.Path) == nil {
			t.Fatalf("%s is missing", n.Path)
		}
	}
}

// A plan finds the state of each partition, although the znodes of partitions are not in memory.
func TestInspectKeepsOnlyTheStatesOfPartitions(t *testing.T) {
	const topics, partitions = 3, 12
	s := newSite(t)
	if err := createAll(t.Context(), s.zk, manyTopics(topics, partitions).nodes); err != nil {
		t.Fatal(err)
	}
	s.put("/brokers/topics/t0-2/partitions/10/state", "damaged")
	existing, err := Inspect(t.Context(), s.zk)
	if err != nil {
		t.Fatal(err)
	}
	if len(existing.nodes) > 10+2*topics {
		t.Errorf("it keeps %d znodes", len(existing.nodes))
	}
	for number := range int32(partitions + 1) {
		want := storedState{partition: number, leaderEpoch: 2, isr: []int32{1, 2, 3}}
		switch number {
		case 10:
			want = storedState{partition: number, damaged: true}
		case partitions:
			want = storedState{}
		}
		got, exists := existing.state(protocol.TopicPartition{Topic: "t0-2", Partition: number})
		if exists != (number < partitions) || !reflect.DeepEqual(got, want) {
			t.Errorf("partition %d has %+v, exists: %v", number, got, exists)
		}
	}
}

// writerFunc is an io.Writer.
type writerFunc func([]byte)

func (w writerFunc) Write(p []byte) (int, error) {
	w(p)
	return len(p), nil
}

// The first topics are written before the last ones are read. Those are left out if they are deleted meanwhile.
func TestBackupIsWrittenInParts(t *testing.T) {
	zk := connect(t, nil)
	cluster := manyTopics(branchesPerRead+10, 1)
	if err := createAll(t.Context(), zk, cluster.nodes); err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	_, err := Save(t.Context(), zk, "", io.MultiWriter(writerFunc(func([]byte) {
		if file.Len() == 0 {
			zk.Do(t.Context(), 0, session.Create("/admin/delete_topics/t0-999", nil, session.Persistent))
		}
	}), &file))
	if err != nil || strings.Contains(file.String(), "t0-999") || !strings.Contains(file.String(), "/config/topics/t0-998") {
		t.Errorf("the backup has the deleted topic, or lacks another: %v", err)
	}
}

func TestLargeZnodesAreReadInSmallResponses(t *testing.T) {
	zk := connect(t, nil)
	nodes := []Node{{Path: "/config"}, {Path: "/config/users"}}
	var paths []string
	for i := range 20 {
		paths = append(paths, fmt.Sprint("/config/users/", i))
		nodes = append(nodes, Node{Path: paths[i], Data: make([]byte, 300<<10)})
	}
	if err := createAll(t.Context(), zk, nodes); err != nil {
		t.Fatal(err)
	}
	r := newReader(zk, "")
	found, err := r.get(t.Context(), paths)
	if perRequest := slices.Collect(maps.Values(r.perRequest)); err != nil || len(found) != len(paths) || !slices.Equal(perRequest, []int{3}) {
		t.Errorf("%d znodes, then %v in a request: %v", len(found), perRequest, err)
	}
}

func surveyed(t *testing.T, zk *session.Client) *Existing {
	t.Helper()
	existing, err := Survey(t.Context(), zk)
	if err != nil {
		t.Fatal(err)
	}
	return existing
}

// The response to any write can be lost. The client then sends it again.
func TestRestoreSurvivesLostResponses(t *testing.T) {
	s := manyTopics(3, 2).snapshot(t)
	relay := zkmetatest.NewRelay(zkmetatest.Embedded(t).Dial)
	zk := connect(t, relay.Dial)
	for round := range 4 {
		var multis atomic.Int64
		relay.LoseResponse(func(op zkproto.Op) bool { return op == zkproto.OpMulti && multis.Add(1) == int64(round) })
		if err := Restore(t.Context(), zk, s, surveyed(t, zk)); err != nil || take(t, zk).Topics != 3 {
			t.Fatalf("after the loss of response %d: %v", round, err)
		}
	}
}

// A broker that tries to start creates some znodes, even during a restore. Then a multi that is sent again finds one of its
// znodes, although its first copy has created nothing.
func TestResentMultiCreatesWhatIsMissing(t *testing.T) {
	relay := zkmetatest.NewRelay(zkmetatest.Embedded(t).Dial)
	zk := connect(t, relay.Dial)
	nodes := []Node{{Path: "/consumers"}, {Path: "/kafka-acl"}, {Path: "/kafka-acl/Topic"}, {Path: "/kafka-acl/Topic/t", Data: []byte("acls")}}
	if err := createAll(t.Context(), zk, nodes[:1]); err != nil {
		t.Fatal(err)
	}
	first, _ := zkmetatest.Nth(0)
	relay.LoseRequest(first)
	if err := createAll(t.Context(), zk, nodes); err != nil {
		t.Fatal(err)
	}
	var found []Node
	err := Walk(t.Context(), zk, "", func(n Node) { found = append(found, n) })
	if err != nil || listing(found) != listing(nodes) {
		t.Errorf("ZooKeeper has %q, %v", listing(found), err)
	}
}

// withoutMultiRead returns a server that acts like a ZooKeeper before 3.6. That refuses a multiRead, and closes the connection.
func withoutMultiRead(dial zkmetatest.Dial, refusals *atomic.Int64) zkmetatest.Dial {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		server, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		near, far := net.Pipe()
		go io.Copy(far, server)
		go func() {
			defer far.Close()
			defer server.Close()
			for {
				frame, err := zkproto.ReadFrame(far, zkproto.DefaultMaxFrame, nil)
				if err != nil {
					return
				}
				if h, _, _ := zkproto.ParseRequest(frame); h.Op == zkproto.OpMultiRead {
					refusals.Add(1)
					far.Write(zkproto.AppendResponse(nil, zkproto.ReplyHeader{XID: h.XID, Err: zkproto.ErrUnimplemented}, nil))
					return
				}
				server.Write(append(zkproto.AppendInt(nil, int32(len(frame))), frame...))
			}
		}()
		return near, nil
	}
}

func TestBackupAndRestoreWithoutMultiRead(t *testing.T) {
	var refusals atomic.Int64
	zk := connect(t, withoutMultiRead(zkmetatest.Embedded(t).Dial, &refusals))
	cluster := manyTopics(10, 2)
	if err := createAll(t.Context(), zk, cluster.nodes); err != nil {
		t.Fatal(err)
	}
	saved := take(t, zk)
	if listing(saved.nodes) != listing(cluster.nodes) {
		t.Fatalf("the backup has\n%s", listing(saved.nodes))
	}
	if err := Restore(t.Context(), zk, saved.snapshot(t), surveyed(t, zk)); err != nil {
		t.Fatal(err)
	}
	restored := take(t, zk).nodes
	for _, n := range cluster.nodes {
		if find(restored, n.Path) == nil {
			t.Errorf("%s is missing", n.Path)
		}
	}
	if n := refusals.Load(); n == 0 || n > requestsPerRound {
		t.Errorf("the server has refused %d requests", n)
	}
}
