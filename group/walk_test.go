package group

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/internal/testkit/randomwalk"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

const (
	walkLongestRebalance = 30 * time.Second
	walkPartitions       = 6
)

// TestWalk has clients of all kinds do what they may do, in any order, while time
// passes, writes end early, late or never well, and the coordinator moves. After each
// step it is checked that
//
//   - a request is answered once, and no later than the longest rebalance timeout and
//     five seconds;
//   - in a generation one member is told that it leads, and no partition is given to
//     two;
//   - the generation does not go back as long as a coordinator lives;
//   - an offset that was acknowledged is there, or a later one;
//   - the state machine's own bookkeeping is right.
func TestWalk(t *testing.T) {
	randomwalk.Run(t, 300/race.Every(t), func(t *testing.T, random *randomwalk.Walk) {
		if w := newWalk(t, random); w.Repeat(400, w.step) {
			w.settleDown()
		}
	})
}

type walk struct {
	*randomwalk.Walk
	t      *testing.T
	g      *group
	limits Limits
	now    time.Time
	ids    int

	clients []*walkClient
	parked  map[*walkRequest]bool
	writes  []*walkWrite
	base    int64
	batches []record.Batch

	generation   int32
	leaders      map[int32]string           // who was told that it leads, by generation
	owners       map[int32]map[int32]string // who was given a partition, by generation
	acknowledged int64                      // the last offset that was
	offset       int64
}

// walkClient is a consumer; one without instance id is dynamic.
type walkClient struct {
	name     string
	instance *string
	twoSteps bool
	id       string
	gen      int32
	assign   []JoinedMember // it leads and has not synced yet
	joining  *walkRequest
	syncing  *walkRequest
}

type walkRequest struct {
	what string
	at   time.Time
}

type walkWrite struct {
	coordinator.Write
	base  int64
	until time.Time
}

func newWalk(t *testing.T, random *randomwalk.Walk) *walk {
	w := &walk{
		Walk: random, t: t, now: epoch, parked: map[*walkRequest]bool{},
		limits:  Limits{InitialRebalanceDelay: 3 * time.Second, MaxSize: 5, OffsetMetadataMaxBytes: 10, OffsetsRetention: time.Hour},
		leaders: map[int32]string{}, owners: map[int32]map[int32]string{},
	}
	w.g = newGroup("g", &w.limits)
	for i := range 7 {
		c := &walkClient{name: fmt.Sprint("c", i), gen: NoGeneration, twoSteps: i%3 != 0}
		if i >= 5 {
			c.instance = pointer(fmt.Sprint("i", i%5/2)) // two clients quarrel about one
		}
		w.clients = append(w.clients, c)
	}
	return w
}

func (w *walk) note(format string, args ...any) {
	w.Note("%v %s", w.now.Sub(epoch), fmt.Sprintf(format, args...))
}

func (w *walk) step() {
	c := w.clients[w.Rand.IntN(len(w.clients))]
	w.Take(
		randomwalk.Step(30, "join", func() { w.join(c) }),
		randomwalk.Step(20, "sync", func() { w.sync(c) }),
		randomwalk.Step(15, "heartbeat", func() { w.heartbeat(c) }),
		randomwalk.Step(7, "commit", func() { w.commit(c) }),
		randomwalk.Step(3, "leave", func() { w.leave(c) }),
		randomwalk.Step(2, "kill a client", func() {
			w.note("%s dies", c.name)
			c.id = ""
			c.gen = NoGeneration
			c.assign = nil
		}),
		randomwalk.Step(1, "fail over", w.failOver),
		randomwalk.Step(22, "wait", func() {
			w.pass(time.Duration(w.Rand.Int64N(int64([]time.Duration{time.Second, 5 * time.Second, 20 * time.Second}[w.Rand.IntN(3)]))))
		}),
	)
	w.check()
}

func (w *walk) park(what string) *walkRequest {
	r := &walkRequest{what, w.now}
	w.parked[r] = true
	return r
}

func (w *walk) answered(r *walkRequest) {
	if !w.parked[r] {
		w.t.Errorf("%s got two responses", r.what)
	}
	delete(w.parked, r)
}

func (w *walk) join(c *walkClient) {
	if c.joining != nil && w.Rand.IntN(10) > 0 {
		return // clients seldom ask twice
	}
	w.ids++
	r := &JoinRequest{
		MemberID: c.id, InstanceID: c.instance, ClientID: c.name, RequireKnownMemberID: c.twoSteps, SupportSkippingAssignment: w.Rand.IntN(2) == 0,
		SessionTimeout:   time.Duration(6+w.Rand.IntN(10)) * time.Second,
		RebalanceTimeout: time.Duration(w.Rand.Int64N(int64(walkLongestRebalance) + 1)),
		ProtocolType:     "consumer", Protocols: []Protocol{{"range", subscription("t")}, {"sticky", subscription("t")}},
	}
	if w.Rand.IntN(4) == 0 {
		slices.Reverse(r.Protocols)
	}
	if w.Rand.IntN(20) == 0 {
		r.Protocols = append(r.Protocols[:1], Protocol{r.Protocols[0].Name, []byte("?")})
	}
	request := w.park("join of " + c.name)
	c.joining = request
	w.note("%s joins as %q", c.name, c.id)
	var fx effects
	w.g.join(w.now, r, fmt.Sprintf("%s-%d", c.name, w.ids), func(j JoinResult) {
		w.answered(request)
		w.note("  %s: %s", c.name, describeJoin(j))
		if c.joining == request {
			c.joining = nil
			w.joined(c, j)
		}
		if j.Err == nil && j.Members != nil && !j.SkipAssignment {
			if other := w.leaders[j.Generation]; other != "" && other != j.MemberID {
				w.t.Errorf("%s and %s both lead generation %d", other, j.MemberID, j.Generation)
			}
			w.leaders[j.Generation] = j.MemberID
		}
	}, &fx)
	w.effects(&fx)
}

func (w *walk) joined(c *walkClient, j JoinResult) {
	c.assign = nil
	switch j.Err {
	case nil:
		c.id, c.gen = j.MemberID, j.Generation
		if j.Members != nil && !j.SkipAssignment {
			c.assign = j.Members
		}
	case kerr.MemberIDRequired:
		c.id = j.MemberID
	default:
		c.id, c.gen = "", NoGeneration
	}
}

func (w *walk) sync(c *walkClient) {
	if c.id == "" || c.joining != nil || c.syncing != nil && w.Rand.IntN(10) > 0 {
		return
	}
	r := &SyncRequest{MemberID: c.id, InstanceID: c.instance, Generation: c.gen}
	for p := range walkPartitions {
		if len(c.assign) > 0 {
			m := c.assign[w.Rand.IntN(len(c.assign))].ID
			i := slices.IndexFunc(r.Assignments, func(a Assignment) bool { return a.MemberID == m })
			if i < 0 {
				i = len(r.Assignments)
				r.Assignments = append(r.Assignments, Assignment{MemberID: m})
			}
			r.Assignments[i].Assignment = append(r.Assignments[i].Assignment, byte(p))
		}
	}
	request, gen, owner := w.park("sync of "+c.name), c.gen, c.id
	if c.instance != nil {
		owner = *c.instance
	}
	c.syncing = request
	w.note("%s syncs as %q", c.name, c.id)
	var fx effects
	w.g.sync(w.now, r, func(s SyncResult) {
		w.answered(request)
		w.note("  %s: %v %v", c.name, s.Err, s.Assignment)
		if c.syncing == request {
			c.syncing = nil
		}
		for _, p := range s.Assignment {
			if w.owners[gen] == nil {
				w.owners[gen] = map[int32]string{}
			}
			if other := w.owners[gen][int32(p)]; other != "" && other != owner {
				w.t.Errorf("partition %d of generation %d is assigned to %s and %s", p, gen, other, owner)
			}
			w.owners[gen][int32(p)] = owner
		}
	}, &fx)
	w.effects(&fx)
}

func (w *walk) heartbeat(c *walkClient) {
	if c.id == "" {
		return
	}
	err := w.g.heartbeat(w.now, &HeartbeatRequest{MemberID: c.id, InstanceID: c.instance, Generation: c.gen})
	w.note("%s beats: %v", c.name, err)
}

func (w *walk) commit(c *walkClient) {
	w.offset++
	offset := w.offset
	r := &Commit{Group: "g", MemberID: c.id, InstanceID: c.instance, Generation: c.gen, Offsets: []CommitOffset{{Topic: "t", Offset: offset, LeaderEpoch: -1, CommitMS: NoTime, ExpireMS: NoExpiry}}}
	request := w.park("commit of " + c.name)
	r.done = func() {
		w.answered(request)
		w.note("  commit of %d: %v", offset, r.Offsets[0].Err)
		if r.Offsets[0].Err == nil {
			w.acknowledged = max(w.acknowledged, offset)
		}
	}
	var fx effects
	w.g.commit(w.now, r, &fx)
	w.effects(&fx)
}

func (w *walk) leave(c *walkClient) {
	if c.id == "" {
		return
	}
	leaving := []LeavingMember{{MemberID: c.id, InstanceID: c.instance}}
	var fx effects
	err := w.g.leave(w.now, leaving, &fx)
	w.note("%s leaves: %v %v", c.name, err, leaving[0].Err)
	w.effects(&fx)
}

// effects has what was written in the log at once. When it is acknowledged is another
// matter.
func (w *walk) effects(fx *effects) {
	for _, wr := range fx.Writes {
		b := encodeWrite(wr, w.base)
		w.batches = append(w.batches, b)
		w.writes = append(w.writes, &walkWrite{wr, w.base, w.now.Add(time.Duration(w.Rand.Int64N(int64(5 * time.Second))))})
		w.base = b.NextOffset()
		w.note("  write %s", describeWrite(wr))
	}
	respond(fx)
}

// pass lets time pass, with all that is due.
func (w *walk) pass(d time.Duration) {
	until := w.now.Add(d)
	for {
		next, due := until, func() {}
		if !w.g.NextTick().IsZero() && w.g.NextTick().Before(next) {
			next = w.g.NextTick()
			due = func() {
				var fx effects
				w.g.Tick(w.now, &fx)
				w.effects(&fx)
			}
		}
		for i, wr := range w.writes {
			if wr.until.Before(next) {
				next = wr.until
				due = func() {
					w.writes = slices.Delete(w.writes, i, i+1)
					w.written(wr)
				}
			}
		}
		if next == until {
			break
		}
		if next.After(w.now) {
			w.now = next
		}
		due()
		w.check()
	}
	w.now = until
	w.note("wait for %v", d)
}

func (w *walk) written(wr *walkWrite) {
	var err error
	if w.Rand.IntN(20) == 0 {
		err = kerr.RequestTimedOut // and is in the log all the same
	}
	w.note("written %s: %v", describeWrite(wr.Write), err)
	var fx effects
	w.g.Written(w.now, wr.Write, wr.base, err, &fx)
	w.effects(&fx)
}

func (w *walk) failOver() {
	w.note("fail-over")
	var fx effects
	w.g.Resign(w.now, &fx)
	w.effects(&fx)
	for _, wr := range w.writes {
		if c, ok := wr.Write.(*offsetsWrite); ok {
			(*Commit)(c).fail(errNotCoordinator)
			c.done()
		}
	}
	w.writes = nil
	if len(w.parked) > 0 {
		for r := range w.parked {
			w.t.Errorf("%s of %v got no response from a coordinator that resigned", r.what, r.at.Sub(epoch))
		}
	}
	l := newLogLoader(&w.limits)
	for _, b := range w.batches {
		l.add(b)
	}
	fx = effects{}
	if w.g = l.Finish(w.now)["g"]; w.g == nil {
		w.g = newGroup("g", &w.limits)
	}
	w.g.Loaded(w.now, &fx)
	w.effects(&fx)
	w.generation = w.classic().generation
	// Generations that were not stored come again.
	w.leaders, w.owners = map[int32]string{}, map[int32]map[int32]string{}
	if got, _ := w.g.offsets.committed.get(protocol.TopicPartition{Topic: "t"}); got.Offset < w.acknowledged {
		w.t.Errorf("offset %d was loaded, but %d was acknowledged", got.Offset, w.acknowledged)
	}
}
