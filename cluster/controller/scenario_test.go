package controller

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

func testLogger(t testing.TB) *slog.Logger {
	if testing.Verbose() {
		return slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	return slog.New(slog.DiscardHandler)
}

// TestScenarios replays testdata/scenarios. Each file is one cluster with a real
// controller, a real ZooKeeper server and fake brokers, in one synctest bubble. After each
// command the test waits until all goroutines are idle.
//
//	start [set=(name=value,…)]     register broker 1 and start its controller
//	up id=N | down id=N            another broker registers, or its session ends
//	evict id=N | return id=N       a broker loses its registration but not its session, or registers there again
//	links [broken=(A,B)] [id=N]    fail-over reports a broken link, or an unreachable broker that may be evicted
//	bounce id=N                    replace a broker's registration by one in a new session
//	create topic=T [config=(k=v)]  create a topic; each input line has the replicas of a partition
//	expand topic=T                 overwrite a topic's znode; the input is the whole assignment
//	delete topic=T                 request a deletion
//	deletions                      the topics that are being deleted, and their brokers
//	release id=N                   deletions go on without a broker; prints those that remain
//	received                       what brokers have received since the last time
//	discard                        forget what brokers have received
//	states topic=T                 the states of a topic's partitions in ZooKeeper
//	unreachable id=N | reachable   requests to a broker fail, or succeed again
//	fail id=N partition=P code=C   a broker answers for a partition with an error code
//	ends id=N partition=P at=N     set the log end offset of a broker's replica
//	logdir id=N                    a broker reports a failed log directory
//	preferred partitions=(…)       an old tool requests preferred leaders
//	write partition=P isr=(…) [leader=N] [controller=N] [notify]
//	                               another program writes a partition's state, and a notification
//	isr broker=N partitions=(…) isr=(…) epoch=N zv=N [by-id] [recovering] [broker-epoch=±N]
//	                               a leader requests an ISR change; zv is the partition epoch
//	shutdown id=N [any-epoch] [broker-epoch=±N]
//	                               a broker requests a controlled shutdown
//	elect partitions=(…) [unclean] a tool requests elections
//	allow-unclean [topic=T]        unclean election is allowed for a topic, or by default
//	reassign partitions=(…) [replicas=(…)]
//	                               a tool moves partitions, or cancels moves
//	reassignments [partitions=(…)] the reassignments that are in progress
//	old-reassign                   an old tool requests moves; each input line has a partition and its replicas
//	assignment topic=T             the assignment in a topic's znode
//	elect-other                    another broker becomes controller
//	resign-other                   that other broker resigns
//	expire                         the session of broker 1 ends
//	disconnect | reconnect         broker 1 loses its connection to ZooKeeper, or gets it back
//	zookeeper-down | zookeeper-up  ZooKeeper stops, or starts again with the same data
//	wait seconds=N                 time passes
//	active                         whether broker 1 is the controller
//	children path=P                names of a znode's children
//	get path=P                     data and version of a znode
//	put path=P | remove path=P     write the input to a znode, or delete it
//	id topic=T                     whether the topic has an id
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/scenarios/*")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d scenarios, error %v; want some", len(files), err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &scenario{}
				defer s.close()
				datadriven.RunTest(t, file, func(t *testing.T, d *datadriven.TestData) string {
					out := s.run(t, d)
					synctest.Wait()
					return out
				})
			})
		})
	}
}

type scenario struct {
	cluster         *testCluster
	otherController *session.Client // session of the other controller
}

func (s *scenario) close() {
	if s.otherController != nil {
		s.otherController.Stop(s.cluster.ctx)
	}
	s.cluster.close()
}

func (s *scenario) run(t *testing.T, d *datadriven.TestData) string {
	tc := s.cluster
	if tc == nil {
		settings := map[string]string{}
		for _, arg := range d.CmdArgs {
			if arg.Key == "set" {
				for _, pair := range arg.Vals {
					name, value, _ := strings.Cut(pair, ":")
					settings[name] = value
				}
			}
		}
		tc = newTestCluster(t, settings)
		s.cluster = tc
	}
	var topic string
	var id int32
	d.MaybeScanArgs(t, "topic", &topic)
	d.MaybeScanArgs(t, "id", &id)
	text := func(err error) string {
		if err != nil {
			return err.Error()
		}
		return "ok"
	}
	switch d.Cmd {
	case "prepare":
		return "ok"
	case "start":
		tc.startController()
		return "ok"
	case "up":
		tc.brokerUp(id)
		return "ok"
	case "down":
		tc.brokerDown(id)
		return "ok"
	case "evict":
		tc.evict(id)
		return "ok"
	case "links":
		var ends []int
		d.MaybeScanArgs(t, "broken", &ends)
		tc.reportLinks(ends, id)
		return "ok"
	case "return":
		tc.register(id, tc.others[id])
		return "ok"
	case "bounce":
		tc.bounce(id)
		return "ok"
	case "zookeeper-down":
		return text(tc.server.Stop(tc.ctx))
	case "zookeeper-up":
		tc.startServer()
		return "ok"
	case "create":
		return text(tc.createTopic(topic, assignmentArg(t, d), configArg(d)))
	case "expand":
		return text(tc.admin.Topics.Update(tc.ctx, topic, func(a *zkmeta.TopicAssignment) error {
			for i, replicas := range assignmentArg(t, d) {
				a.Partitions[int32(i)] = zkmeta.ReplicaAssignment{Replicas: replicas}
			}
			return nil
		}))
	case "delete":
		return text(tc.admin.Topics.RequestDeletion(tc.ctx, topic))
	case "received":
		return tc.fakes.takeReceived()
	case "discard":
		tc.fakes.takeReceived()
		return "ok"
	case "states":
		return s.states(topic)
	case "unreachable", "reachable":
		tc.fakes.mu.Lock()
		tc.fakes.unreachable[id] = d.Cmd == "unreachable"
		tc.fakes.mu.Unlock()
		return "ok"
	case "fail":
		var name string
		var code int
		d.ScanArgs(t, "partition", &name)
		d.ScanArgs(t, "code", &code)
		tc.fakes.mu.Lock()
		if tc.fakes.failing[id] == nil {
			tc.fakes.failing[id] = map[string]int16{}
		}
		tc.fakes.failing[id][name] = int16(code)
		tc.fakes.mu.Unlock()
		return "ok"
	case "ends":
		var name string
		var at int64
		d.ScanArgs(t, "partition", &name)
		d.ScanArgs(t, "at", &at)
		tc.fakes.mu.Lock()
		defer tc.fakes.mu.Unlock()
		if tc.fakes.ends[id] == nil {
			tc.fakes.ends[id] = map[string]int64{}
		}
		tc.fakes.ends[id][name] = at
		return "ok"
	case "logdir":
		return text(tc.admin.Brokers.NotifyLogDirFailure(tc.ctx, id))
	case "preferred":
		data, err := zkmeta.EncodePreferredElection(partitionsArg(d))
		tc.must(err)
		_, err = tc.admin.Session().Do1(tc.ctx, 0, session.Create(zkmeta.PreferredElectionPath, data, session.Persistent))
		return text(err)
	case "write":
		return s.write(t, d)
	case "elect-other":
		return s.electOtherController()
	case "resign-other":
		err := s.otherController.Stop(tc.ctx)
		s.otherController = nil
		return text(err)
	case "expire":
		tc.endSelf()
		return "ok"
	case "disconnect", "reconnect":
		tc.disconnect(d.Cmd == "disconnect")
		return "ok"
	case "wait":
		var seconds float64
		d.ScanArgs(t, "seconds", &seconds)
		time.Sleep(time.Duration(seconds * float64(time.Second)))
		return "ok"
	case "id":
		entries, err := tc.admin.Topics.Assignments(tc.ctx, []string{topic}, nil)
		tc.must(err)
		return fmt.Sprint(!entries[0].ID.IsZero(), " ", entries[0].ZkVersion)
	case "active":
		if epoch, active := tc.controller.Active(); active {
			return fmt.Sprint("yes, in epoch ", epoch)
		}
		return "no"
	case "children", "get", "put", "remove":
		var path string
		d.ScanArgs(t, "path", &path)
		zk := tc.admin.Session()
		switch d.Cmd {
		case "put":
			_, err := zk.Do1(tc.ctx, 0, session.Set(path, []byte(d.Input), session.AnyVersion))
			if errors.Is(err, session.ErrNoNode) {
				_, err = zk.Do1(tc.ctx, 0, session.Create(path, []byte(d.Input), session.Persistent))
			}
			return text(err)
		case "remove":
			_, err := zk.Do1(tc.ctx, 0, session.Delete(path, session.AnyVersion))
			return text(err)
		}
		if d.Cmd == "get" {
			return s.get(path)
		}
		r, err := tc.admin.Session().Do1(tc.ctx, 0, session.Children(path, nil))
		if err != nil {
			return err.Error()
		}
		slices.Sort(r.Children)
		return strings.Join(r.Children, " ")
	}
	return s.request(t, d)
}

func (s *scenario) get(path string) string {
	r, err := s.cluster.admin.Session().Do1(s.cluster.ctx, 0, session.Get(path, nil))
	if err != nil {
		return err.Error()
	}
	if r.Data == nil {
		return fmt.Sprintf("v%d null", r.Stat.Version)
	}
	return fmt.Sprintf("v%d %s", r.Stat.Version, r.Data)
}

// states describes the states of a topic's partitions in ZooKeeper.
func (s *scenario) states(topic string) string {
	tc := s.cluster
	entries, err := tc.admin.Topics.Assignments(tc.ctx, []string{topic}, nil)
	tc.must(err)
	if entries[0].Err != nil {
		return entries[0].Err.Error()
	}
	var tps []protocol.TopicPartition
	for number := range entries[0].Partitions {
		tps = append(tps, protocol.TopicPartition{Topic: topic, Partition: number})
	}
	slices.SortFunc(tps, protocol.TopicPartition.Compare)
	states, err := tc.admin.Topics.PartitionStates(tc.ctx, tps)
	tc.must(err)
	var out []string
	for _, e := range states {
		if e.Err != nil {
			out = append(out, fmt.Sprintf("%v none", e.TopicPartition))
			continue
		}
		out = append(out, fmt.Sprintf("%v %s controller=%d zv=%d", e.TopicPartition, describeState(e.State), e.State.ControllerEpoch, e.ZkVersion))
	}
	return strings.Join(out, "\n")
}

// write changes a partition's state in ZooKeeper, as leaders did before Kafka 2.7.
func (s *scenario) write(t *testing.T, d *datadriven.TestData) string {
	tc := s.cluster
	var name string
	d.ScanArgs(t, "partition", &name)
	tp, _ := protocol.ParseTopicPartitionDir(name)
	states, err := tc.admin.Topics.PartitionStates(tc.ctx, []protocol.TopicPartition{tp})
	tc.must(err)
	state := states[0].State
	state.ISR = idsArg(t, d, "isr")
	state.Departures = nil // other programs do not know them
	d.MaybeScanArgs(t, "leader", &state.Leader)
	d.MaybeScanArgs(t, "controller", &state.ControllerEpoch)
	data, err := state.Encode()
	tc.must(err)
	zk := tc.admin.Session()
	_, err = zk.Do1(tc.ctx, 0, session.Set(zkmeta.PartitionStatePath(tp), data, session.AnyVersion))
	if err == nil && d.HasArg("notify") {
		data, err = zkmeta.EncodeISRChange([]protocol.TopicPartition{tp})
		tc.must(err)
		_, err = zk.Do1(tc.ctx, 0, session.Create(zkmeta.ISRChangesPath+"/isr_change_", data, session.PersistentSequential))
	}
	if err != nil {
		return err.Error()
	}
	return "ok"
}

// electOtherController makes broker 9 the controller in one transaction, as if broker 1's session had
// expired.
func (s *scenario) electOtherController() string {
	tc := s.cluster
	s.otherController = tc.connect(tc.dial, nil)
	epoch, zkVersion, _, err := tc.admin.Election.Epoch(tc.ctx)
	tc.must(err)
	data, err := zkmeta.ControllerRegistration{BrokerID: 9, KRaftEpoch: -1}.Encode()
	tc.must(err)
	_, err = s.otherController.Do1(tc.ctx, 0, session.Multi(
		session.Delete(zkmeta.ControllerPath, session.AnyVersion),
		session.Create(zkmeta.ControllerPath, data, session.Ephemeral),
		session.Set(zkmeta.ControllerEpochPath, zkmeta.EncodeControllerEpoch(epoch+1), zkVersion),
	))
	tc.must(err)
	return "ok"
}

// assignmentArg reads the replicas of partitions, one partition per line.
func assignmentArg(t *testing.T, d *datadriven.TestData) [][]int32 {
	var assignment [][]int32
	for line := range strings.Lines(d.Input) {
		var replicas []int32
		for text := range strings.SplitSeq(strings.TrimSpace(line), ",") {
			id, err := strconv.Atoi(text)
			if err != nil {
				d.Fatalf(t, "%v", err)
			}
			replicas = append(replicas, int32(id))
		}
		assignment = append(assignment, replicas)
	}
	return assignment
}

func configArg(d *datadriven.TestData) map[string]string {
	values := map[string]string{}
	for _, arg := range d.CmdArgs {
		if arg.Key == "config" {
			for _, pair := range arg.Vals {
				name, value, _ := strings.Cut(pair, ":")
				values[name] = value
			}
		}
	}
	return values
}
