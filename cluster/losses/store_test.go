package losses

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type loss = replicastatus.Loss

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// broker has the parts of one broker.
type broker struct {
	*Store
	t       *testing.T
	session *session.Client
	counter *Counter
}

// connect uses a chroot, and znodes that only their creator may change.
func connect(t *testing.T, server *zkmetatest.Server) broker {
	t.Helper()
	zk, err := session.New(session.Config{
		Servers: []string{"zk:1"}, Chroot: server.Chroot + "/kafka", SessionTimeout: 6 * time.Second, Dial: server.Dial,
		SASL: zkmetatest.SASLClient("kafka", "kafka"), ACL: zkmeta.OwnerACL,
	})
	must(t, err)
	store := New(zkmeta.New(zk), slog.New(slog.DiscardHandler))
	b := broker{Store: store, t: t, session: zk, counter: NewCounter(store)}
	zk.OnSession(b.counter.OnSession)
	must(t, zk.Start(t.Context()))
	t.Cleanup(func() {
		must(t, b.counter.Stop(context.Background()))
		_ = zk.Stop(context.Background()) // a test may have stopped it
	})
	return b
}

func (b broker) record(losses ...loss) {
	b.t.Helper()
	must(b.t, b.Record(b.t.Context(), losses))
}

func (b broker) list() []loss {
	b.t.Helper()
	all, err := b.List(b.t.Context())
	must(b.t, err)
	return all
}

func countOf(losses []loss) (all, certain int) {
	for _, l := range losses {
		a, c := l.Count()
		all += a
		certain += c
	}
	return all, certain
}

func TestRepeatedReportIsStoredOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := zkmetatest.Embedded(t)
		one, two := connect(t, server), connect(t, server)
		one.record(loss{Topic: "t", TopicID: "a", From: 60, To: 1000, Committed: 60, Leader: 1})
		first := one.list()[0]
		time.Sleep(time.Minute)
		two.record(loss{Topic: "t", TopicID: "a", From: 60, To: 2000, Committed: 100, Leader: 2})
		first.To, first.Committed = 2000, 100
		if got := one.list(); !slices.Equal(got, []loss{first}) {
			t.Fatalf("got %+v, want only %+v", got, first)
		}

		others := []loss{
			{Topic: "t", TopicID: "b", From: 60}, // the topic was deleted and created again
			{Topic: "t", TopicID: "a", From: 2000},
			{Topic: "t", TopicID: "a", From: 60, Partition: 1},
			{Topic: "t", TopicID: "a", From: 60, Kind: replicastatus.LostTransactionPart, TransactionalID: "x"},
			{Topic: "t", TopicID: "a", From: 60, Kind: replicastatus.LostTransactionPart, TransactionalID: "x", ProducerID: 1},
			{Topic: "t", Kind: replicastatus.LostForwardedRecords, Detail: "of one relay topic"},
			{Topic: "t", Kind: replicastatus.LostForwardedRecords, Detail: "of another"},
			{Kind: replicastatus.LostTransactionPart, TransactionalID: strings.Repeat("\xffä", 10_000)},
		}
		one.record(others...)
		two.record(others...)
		if got := one.list(); len(got) != 1+len(others) {
			t.Errorf("there are %d reports, want %d", len(got), 1+len(others))
		}
	})
}

func TestBrokersRecordAtTheSameTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const brokers, each = 5, 200
		server := zkmetatest.Embedded(t)
		var recording sync.WaitGroup
		for id := range brokers {
			b := connect(t, server)
			recording.Go(func() {
				if err := b.Record(t.Context(), lossesOf(fmt.Sprint("topic", id), each)); err != nil {
					t.Error(err)
				}
			})
		}
		recording.Wait()
		if got := len(connect(t, server).list()); got != brokers*each {
			t.Errorf("there are %d reports, want %d", got, brokers*each)
		}
	})
}

func lossesOf(topic string, partitions int) (losses []loss) {
	for p := range partitions {
		losses = append(losses, loss{
			Topic: topic, TopicID: "AAAAAAAAAAAAAAAAAAAAAA", Partition: int32(p), From: 123_456_789, To: 123_466_789, Committed: 123_456_789,
			Cause: replicastatus.PowerFailure, Leader: 1, LeaderEpoch: 12,
		})
	}
	return losses
}

func TestEachOfManyPartitionsKeepsItsReport(t *testing.T) {
	if testing.Short() {
		t.Skip("stores 100,000 reports")
	}
	synctest.Test(t, func(t *testing.T) {
		b := connect(t, zkmetatest.Embedded(t))
		b.record(lossesOf("orders-of-the-european-shops", 100_000)...)
		if got := len(b.list()); got != 100_000 {
			t.Errorf("there are %d reports", got)
		}
	})
}

func TestDailyLossesAreMerged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := connect(t, zkmetatest.Embedded(t))
		began := time.Now()
		for day := range int64(100) {
			found := began.Add(time.Duration(day) * 24 * time.Hour)
			b.record(loss{Topic: "t", From: day * 1000, To: day*1000 + 900, Committed: day*1000 + day%2, Time: found})
		}
		got := b.list()
		if all, certain := countOf(got); len(got) != reportsPerSubject || all != 100 || certain != 50 {
			t.Fatalf("%d reports stand for %d losses, %d of them certain", len(got), all, certain)
		}
		if oldest := got[0]; oldest.From != 0 || oldest.To != 92_900 || !oldest.Merged.Since.Equal(began) || !oldest.Certain() {
			t.Errorf("the merged report is %+v", oldest)
		}
		if latest := got[len(got)-1]; latest.From != 99_000 || latest.Merged.Count != 0 {
			t.Errorf("the latest report is %+v", latest)
		}
	})
}

func TestFullPageKeepsTheCountAndTheLatestReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := connect(t, zkmetatest.Embedded(t))
		var many []loss
		for i := 0; len(many) < 1200; i++ {
			l := loss{Topic: "t", Partition: int32(i), Detail: strings.Repeat("d", 1000), Proven: len(many)%3 == 0}
			if subjectOf(l).page() == 0 {
				many = append(many, l)
			}
		}
		b.record(many[:600]...)
		b.record(many[600:]...)
		got := b.list()
		if all, certain := countOf(got); len(got) > 512 || all != 1200 || certain != 400 {
			t.Errorf("%d reports stand for %d losses, %d of them certain", len(got), all, certain)
		}
		if got[len(got)-1].Partition != many[1199].Partition {
			t.Error("the latest report is gone")
		}
		must(t, b.Acknowledge(t.Context(), got))
		if left := b.list(); len(left) > 0 {
			t.Errorf("these are left: %+v", left)
		}
	})
}

func TestAcknowledgeKeepsWhatHasChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := connect(t, zkmetatest.Embedded(t))
		b.record(loss{Topic: "same", To: 10}, loss{Topic: "worse", To: 10})
		seen := b.list()
		b.record(loss{Topic: "worse", To: 10, Committed: 5}, loss{Topic: "same", From: 10, To: 20})
		must(t, b.Acknowledge(t.Context(), seen))
		if got := b.list(); len(got) != 2 || got[0].From != 10 || !got[1].Certain() {
			t.Errorf("these are left: %+v", got)
		}
	})
}

func TestUnreadablePageIsReportedAndBlocksNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := connect(t, zkmetatest.Embedded(t))
		b.record(loss{Topic: "t"})
		path := fmt.Sprint(zkmeta.LossesPath, "/", subjectOf(loss{Topic: "t"}).page())
		_, err := b.session.Do1(t.Context(), 0, session.Set(path, []byte("{"), session.AnyVersion))
		must(t, err)
		b.record(loss{Topic: "t", From: 5})
		got := b.list()
		if len(got) != 2 || !strings.Contains(got[0].Detail, "unreadable") || got[1].From != 5 {
			t.Errorf("got %+v", got)
		}
	})
}

func TestCounterFollowsOtherBrokersAcrossSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := zkmetatest.Embedded(t)
		writer, b := connect(t, server), connect(t, server)
		expect := func(want count) {
			t.Helper()
			time.Sleep(5 * countPause)
			if got, isKnown := b.counter.total(); got != want || !isKnown {
				t.Fatalf("the count is %+v (known: %v), want %+v", got, isKnown, want)
			}
		}
		must(t, b.counter.Start(t.Context()))
		expect(count{})
		writer.record(loss{Topic: "a"})
		expect(count{reports: 1, possible: 1})
		writer.record(loss{Topic: "a", From: 1, Proven: true}, loss{Topic: "b"})
		expect(count{reports: 3, certain: 1, possible: 2})

		id, password := b.session.SessionPassword()
		must(t, session.CloseSession(t.Context(), session.Config{Servers: []string{"zk:1"}, Dial: server.Dial}, id, password))
		expect(count{reports: 3, certain: 1, possible: 2})
		must(t, writer.Acknowledge(t.Context(), writer.list()))
		expect(count{})
	})
}

func TestRecordEndsWithoutZooKeeper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := zkmetatest.Embedded(t)
		var isAway atomic.Bool
		b := connect(t, &zkmetatest.Server{Dial: func(ctx context.Context, address string) (net.Conn, error) {
			if isAway.Load() {
				return nil, errors.New("no route")
			}
			return server.Dial(ctx, address)
		}})
		isAway.Store(true)
		b.session.ChangeServer()
		synctest.Wait()
		began := time.Now()
		if err := b.Record(t.Context(), lossesOf("t", 100)); err == nil || time.Since(began) > timeout {
			t.Fatalf("Record has returned %v after %v", err, time.Since(began))
		}
	})
}
