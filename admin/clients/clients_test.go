package clients

import (
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
)

type (
	reported = admin.Reported[clientstatus.Report]
	part     = clientstatus.Application
	topics   = []clientstatus.Topic
)

func reportOf(broker int32, parts ...part) reported {
	return reported{Broker: broker, Report: clientstatus.Report{UptimeSeconds: 1e6, Applications: parts}}
}

func mustList(t *testing.T, q Query, reports ...reported) *List {
	t.Helper()
	l, err := newList(reports, q, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// The filter matches on one broker, and the sums are those of both.
func TestMergesBrokers(t *testing.T) {
	id := clientstatus.Identity{User: "alice", ClientID: "a"}
	l := mustList(t, Query{Filter: clientstatus.Filter{Topic: "only-on-2"}},
		reportOf(1, part{Identity: id, Connections: 1, BytesIn: 1, BytesOut: 2, ThrottledMS: 3, IdleSeconds: 9,
			Written: topics{{Name: "t", IdleSeconds: 9}}, OldRequests: []string{"Fetch v3"}, HiddenTopics: true}),
		reportOf(2, part{Identity: id, Connections: 2, BytesIn: 10, BytesOut: 20, ThrottledMS: 30, IdleSeconds: 4,
			Written: topics{{Name: "only-on-2"}, {Name: "t", IdleSeconds: 4}}, OldRequests: []string{"Fetch v3", "OffsetFetch v0"}}))
	want := []Application{{Brokers: []int32{1, 2}, Application: part{
		Identity: id, Connections: 3, BytesIn: 11, BytesOut: 22, ThrottledMS: 33, IdleSeconds: 4, HiddenTopics: true,
		Written: topics{{Name: "only-on-2"}, {Name: "t", IdleSeconds: 4}}, OldRequests: []string{"Fetch v3", "OffsetFetch v0"},
	}}}
	if !reflect.DeepEqual(l.Applications, want) || !l.Complete() || l.Warnings != nil {
		t.Errorf("got  %+v\nwant %+v", l, want)
	}
}

func TestWhoIsListed(t *testing.T) {
	all := reportOf(1,
		part{Identity: clientstatus.Identity{User: "alice", ClientID: "job"}, Read: topics{{Name: "t"}}},
		part{Identity: clientstatus.Identity{User: "bob", ClientID: "wide"}, Connections: 1, MoreTopics: true},
		part{Identity: clientstatus.Identity{User: "kafka", ClientID: "2", Broker: true}, Connections: 3},
		part{Identity: clientstatus.Identity{User: "kafka", ClientID: "3", Broker: true}, Connections: 1, HiddenTopics: true})
	for q, want := range map[Query]string{
		{}:              "wide 3 job, 3 left out",
		{Brokers: true}: "wide 2 3 job, 0 left out",
		{Filter: clientstatus.Filter{User: "User:alice"}}: "job, 0 left out",
		{Filter: clientstatus.Filter{Topic: "t"}}:         "wide job, 0 left out",
	} {
		l := mustList(t, q, all)
		var ids []string
		for _, a := range l.Applications {
			ids = append(ids, a.ClientID)
		}
		if got := fmt.Sprintf("%s, %d left out", strings.Join(ids, " "), l.BrokerConnections); got != want {
			t.Errorf("%+v: %s, want %s", q, got, want)
		}
	}
}

func TestNamesWhatIsMissing(t *testing.T) {
	full := reportOf(1)
	full.Report.Omitted, full.Report.Forgot, full.Report.UptimeSeconds = 7, true, 90
	l := mustList(t, Query{}, full)
	want := []string{
		"the report of broker 1 has no room for 7 more applications; filter by user or topic to see them",
		"broker 1 had no room to remember all applications that disconnected in the last 25 hours",
		"broker 1 started less than 25 hours ago, so an application that disconnected more than 1 min 30 s ago may be missing",
	}
	if !slices.Equal(l.Warnings, want) || l.Complete() {
		t.Errorf("complete: %v, warnings: %q", l.Complete(), l.Warnings)
	}

	witness := reportOf(1)
	witness.Report.Down = []int32{4, 5} // 5 has just come back
	l = mustList(t, Query{}, witness, reported{Broker: 2, Err: admin.ErrNoReports}, reported{Broker: 3, Err: io.EOF}, reportOf(5))
	if want := []Missing{{2, admin.ErrNoReports}, {3, io.EOF}, {4, ErrDown}}; !slices.Equal(l.Missing, want) || l.Complete() {
		t.Errorf("complete: %v, missing: %v", l.Complete(), l.Missing)
	}
}
