package simulator

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// consumerGroup records what clients were told about a consumer group, and reports contradictions as violations. A client calls ask
// before a request, and acknowledged, fetched, joined or synced after the response. A leadership is the leader epoch in which a broker
// coordinates the group. A response is compared with responses that were received in the same or an earlier leadership, before the
// request was sent. Later leaderships do not count: a coordinator that has not learnt of its successor still returns its own state, as
// in Kafka.
type consumerGroup struct {
	cluster *Cluster
	name    string
	home    protocol.TopicPartition // its partition of __consumer_offsets
	members []*groupMember

	mu          sync.Mutex
	sent        [MainPartitionCount][]int64 // the offsets that were sent to be committed
	acks        [MainPartitionCount][]ack   // the commits that were acknowledged
	told        []knownGeneration           // the generations that members were told, in order
	generations map[int32]*syncedGeneration
	responses   int // how many came from a coordinator whose role did not change meanwhile
}

// ack is an acknowledged commit. Its serial is the number of commits that were sent for the
// partition before it.
type ack struct {
	leadership int32 // noLeadership if it is not known
	serial     int
}

const noLeadership = -1

// knownGeneration is a generation that a member got when it joined or synced.
type knownGeneration struct {
	leadership, generation int32
	changes                int  // how often the coordinator's role had changed; a restart counts too
	stored                 bool // a later coordinator has to know of it
}

// syncedGeneration is a generation as its members got it when they synced.
type syncedGeneration struct {
	leadership int32
	stored     bool
	leader     string
	owners     [MainPartitionCount]string // the member that has each partition
}

func newConsumerGroup(c *Cluster, name string, members int) *consumerGroup {
	g := &consumerGroup{
		cluster: c, name: name, generations: map[int32]*syncedGeneration{},
		home: protocol.TopicPartition{Topic: protocol.ConsumerOffsetsTopic, Partition: coordinator.PartitionFor(name, OffsetsPartitionCount)},
	}
	for i := range members {
		g.members = append(g.members, newGroupMember(g, i))
	}
	return g
}

// question is the state when a request was sent to a broker: its role for the group's partition, and the lengths of the group's lists
// acks and told.
type question struct {
	broker int32
	role   role
	acks   [MainPartitionCount]int
	told   int
}

func (g *consumerGroup) ask(broker int32) question {
	q := question{broker: broker, role: g.cluster.roles.of(broker, g.home)}
	g.mu.Lock()
	defer g.mu.Unlock()
	for p := range q.acks {
		q.acks[p] = len(g.acks[p])
	}
	q.told = len(g.told)
	return q
}

// responded returns the leadership in which a coordinator responded to a request, or noLeadership if the broker's role has changed
// meanwhile.
func (g *consumerGroup) responded(q question, what string) int32 {
	now := g.cluster.roles.of(q.broker, g.home)
	if now.changes != q.role.changes {
		if late := time.Since(now.since); !now.leads && late > normalDelay && g.cluster.reachableSince(now.since) {
			g.cluster.Violation("%s: broker %d has responded to a %s %v after it ceased to coordinate", g.name, q.broker, what, late)
		}
		return noLeadership
	}
	if !now.leads {
		g.cluster.Violation("%s: broker %d has responded to a %s and does not coordinate", g.name, q.broker, what)
		return noLeadership
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.responses++
	return now.epoch
}

// normalDelay is the maximum delay of a response without faults.
const normalDelay = 100 * time.Millisecond

// sends records a commit that is about to be sent, and returns its serial. The commit carries the serial as its metadata.
func (g *consumerGroup) sends(partition int32, offset int64) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sent[partition] = append(g.sent[partition], offset)
	return len(g.sent[partition]) - 1
}

func (g *consumerGroup) acknowledged(q question, partition int32, serial int) {
	leadership := g.responded(q, "commit")
	g.mu.Lock()
	defer g.mu.Unlock()
	g.acks[partition] = append(g.acks[partition], ack{leadership, serial})
}

// fetched checks the committed offset in a response: it is the last one that was acknowledged in
// this or an earlier leadership, or one that was sent later.
func (g *consumerGroup) fetched(q question, partition int32, offset int64, metadata string) {
	leadership := g.responded(q, "fetch of offsets")
	if leadership == noLeadership {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	counts := func(a ack) bool { return a.leadership != noLeadership && a.leadership <= leadership }
	who := fmt.Sprintf("broker %d in epoch %d", q.broker, leadership)
	g.compare(partition, offset, metadata, g.acks[partition][:q.acks[partition]], counts, who)
}

// compare checks that an offset is not older than the acknowledgements that count. The caller holds
// mu.
func (g *consumerGroup) compare(partition int32, offset int64, metadata string, acks []ack, counts func(ack) bool, who string) {
	last := -1
	for _, a := range acks {
		if counts(a) {
			last = max(last, a.serial)
		}
	}
	serial := -1
	if offset >= 0 {
		var err error
		if serial, err = strconv.Atoi(metadata); err != nil || serial >= len(g.sent[partition]) || g.sent[partition][serial] != offset {
			g.cluster.Violation("%s: %s says that %d %q is committed for partition %d, which nobody has sent",
				g.name, who, offset, metadata, partition)
			return
		}
	}
	if serial < last {
		g.cluster.Violation("%s: %s says that commit %d of partition %d, offset %d, is the last, after commit %d of offset %d was acknowledged",
			g.name, who, serial, partition, offset, last, g.sent[partition][last])
	}
}

// joined checks the generation that a member got. Generations never decrease while a coordinator runs. A new or restarted coordinator
// continues after the last stored generation. If all brokers lose their power at once, a coordinator can restart in the same epoch.
func (g *consumerGroup) joined(q question, generation int32) (leadership int32) {
	leadership = g.responded(q, "join")
	if leadership == noLeadership {
		return leadership
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, t := range g.told[:q.told] {
		running := t.leadership == leadership && t.changes == q.role.changes
		if t.generation > generation && (running || t.stored && t.leadership <= leadership) {
			g.cluster.Violation("%s: broker %d in epoch %d says that the generation is %d, after %d in epoch %d",
				g.name, q.broker, leadership, generation, t.generation, t.leadership)
		}
	}
	g.told = append(g.told, knownGeneration{leadership: leadership, generation: generation, changes: q.role.changes})
	return leadership
}

// synced checks the assignment of a member that has joined in a leadership. The generation has one leader, and each partition belongs
// to one member. A generation counts as stored only if a member has joined and synced in the same leadership. Otherwise a later
// coordinator may use its number again, as in Kafka. synced returns whether every later coordinator must know the generation.
func (g *consumerGroup) synced(q question, joined int32, generation int32, leader, member string, owned []int32) (stored bool) {
	leadership := g.responded(q, "sync")
	if leadership == noLeadership {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if leadership == joined {
		g.told = append(g.told, knownGeneration{leadership, generation, q.role.changes, true})
	}
	known := g.generations[generation]
	if known == nil || !known.stored && known.leadership != leadership && known.conflict(leader, member, owned) != "" {
		known = &syncedGeneration{leadership: leadership, leader: leader}
		g.generations[generation] = known
	}
	if what := known.conflict(leader, member, owned); what != "" {
		g.cluster.Violation("%s: generation %d, in epochs %d and %d: %s", g.name, generation, known.leadership, leadership, what)
	}
	known.stored = known.stored || leadership == joined
	for _, p := range owned {
		known.owners[p] = member
	}
	return leadership == joined
}

// conflict returns how a generation differs from earlier responses, or "".
func (known *syncedGeneration) conflict(leader, member string, owned []int32) string {
	if known.leader != leader {
		return fmt.Sprintf("it has two leaders, %s and %s", known.leader, leader)
	}
	for _, p := range owned {
		if other := known.owners[p]; other != "" && other != member {
			return fmt.Sprintf("partition %d belongs to %s and %s", p, other, member)
		}
	}
	return ""
}

// stable reports whether all members are in the same generation, have had a heartbeat after since, and own all partitions.
func (g *consumerGroup) stable(since time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	owned, generation := 0, g.members[0].told.generation
	for _, m := range g.members {
		if m.told.generation != generation || !m.told.beat.After(since) {
			return false
		}
		owned += m.told.owned
	}
	return owned == MainPartitionCount
}

// checkFinal checks the committed offsets after all faults, when the members have stopped.
func (g *consumerGroup) checkFinal() bool {
	w := g.cluster.NewWire()
	defer w.Close()
	var last error
	ok := g.cluster.Within(15*time.Second, g.name+" tells what is committed", func() bool {
		coordinator, err := w.coordinator(1, g.name)
		if err != nil {
			last = err
			return false
		}
		resp, err := w.committed(coordinator, g.name)
		if err == nil {
			err = fetchError(resp)
		}
		if err != nil {
			last = err
			return false
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		for _, p := range resp.Topics[0].Partitions {
			g.compare(p.Partition, p.Offset, *p.Metadata, g.acks[p.Partition], func(ack) bool { return true }, "in the end the coordinator")
			g.checkRising(p.Partition)
		}
		return true
	})
	if !ok {
		g.cluster.Note("%s: %v", g.name, last)
	}
	return ok
}

// checkRising checks that each acknowledged commit has a higher offset than those sent before it. That holds because each new owner of
// a partition starts from the committed offset. The caller holds mu.
func (g *consumerGroup) checkRising(partition int32) {
	offsets := g.sent[partition]
	acks := slices.SortedFunc(slices.Values(g.acks[partition]), func(a, b ack) int { return a.serial - b.serial })
	for i := 1; i < len(acks); i++ {
		if a, b := acks[i-1].serial, acks[i].serial; offsets[a] >= offsets[b] {
			g.cluster.Violation("%s: commit %d of partition %d, of offset %d, came after commit %d of offset %d",
				g.name, b, partition, offsets[b], a, offsets[a])
		}
	}
}

// observe asks random brokers for the committed offsets of the group, whether they coordinate it or
// not.
func (g *consumerGroup) observe(who uint64, stop <-chan struct{}) {
	w := g.cluster.NewWire()
	defer w.Close()
	rnd := g.cluster.Random(who)
	for !async.IsClosed(stop) {
		time.Sleep(time.Duration(20+rnd.IntN(300)) * time.Millisecond)
		broker := 1 + rnd.Int32N(3)
		q := g.ask(broker)
		if resp, err := w.committed(broker, g.name); err == nil && resp.ErrorCode == 0 {
			g.fetchedAll(q, resp)
		}
	}
}

// begins asks a broker for committed offsets at the moment when it begins to coordinate the group and has not loaded it. A client could
// not be this fast, because the disk is in memory.
func (g *consumerGroup) begins(broker int32, c *group.Coordinator) {
	q := g.ask(broker)
	var all []protocol.TopicPartition
	for p := range int32(MainPartitionCount) {
		all = append(all, MainPartition(p))
	}
	offsets, err := c.FetchOffsets(nil, g.name, all)
	if err != nil {
		return
	}
	for _, o := range offsets {
		if !o.Unstable {
			g.fetched(q, o.Partition, o.Offset, o.Metadata)
		}
	}
}

// fetchedAll checks the offsets of a response's partitions without an error.
func (g *consumerGroup) fetchedAll(q question, resp *kmsg.OffsetFetchResponse) {
	for _, p := range resp.Topics[0].Partitions {
		if p.ErrorCode == 0 {
			g.fetched(q, p.Partition, p.Offset, *p.Metadata)
		}
	}
}

func fetchError(resp *kmsg.OffsetFetchResponse) error {
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	for _, p := range resp.Topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return err
		}
	}
	return nil
}

func (g *consumerGroup) acknowledgedCommits() (n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, acks := range g.acks {
		n += len(acks)
	}
	return n
}

func (g *consumerGroup) noteMembers() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, m := range g.members {
		g.cluster.Note("%s is %q in generation %d with %d partitions, last heard %v ago; errors: %v",
			m.name(), m.id, m.told.generation, m.told.owned, time.Since(m.told.beat), m.failed)
	}
}
