package api

import (
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/protocoltest"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func newClientsWorld(t *testing.T) *aclWorld {
	w := &aclWorld{}
	w.current.Store(acl.NewSnapshot(everything))
	w.world = newWorldWith(t, server.Config{ACLs: w.current.Load}, func(d *Deps) { d.Reporter = fakeReports{} })
	return w
}

// sendAs sends a request with a client id, and returns the response and the bytes of both.
func (w *world) sendAs(c net.Conn, clientID string, version int16, req kmsg.Request) (resp kmsg.Response, in, out int64) {
	w.t.Helper()
	req.SetVersion(version)
	frame := protocoltest.Request(1, clientID, req)
	if _, err := c.Write(frame); err != nil {
		w.t.Fatal(err)
	}
	response, err := protocol.ReadFrame(c, 100<<20, nil)
	if err != nil {
		w.t.Fatal(err)
	}
	body := response[len(protocol.AppendResponseHeader(nil, protocol.APIKey(req.Key()), version, 1)):]
	resp = req.ResponseKind()
	resp.SetVersion(version)
	if err := resp.ReadFrom(body); err != nil {
		w.t.Fatal(err)
	}
	return resp, int64(len(frame)), int64(4 + len(response))
}

func (w *world) clientsReport(filter clientstatus.Filter) (r clientstatus.Report) {
	w.t.Helper()
	name := report.Query{Kind: report.Clients, Name: filter.Encode()}.ConfigName()
	resource := call[*kmsg.DescribeConfigsResponse](w, 4, &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1", ConfigNames: []string{name}},
	}}).Resources[0]
	if len(resource.Configs) != 1 {
		w.t.Fatalf("no report: %+v", resource)
	}
	if err := json.Unmarshal([]byte(*resource.Configs[0].Value), &r); err != nil {
		w.t.Fatal(err)
	}
	return r
}

// application returns the only application with a client id.
func (w *world) application(clientID string) clientstatus.Application {
	w.t.Helper()
	all := slices.DeleteFunc(w.clientsReport(clientstatus.Filter{}).Applications, func(a clientstatus.Application) bool {
		return a.ClientID != clientID
	})
	if len(all) != 1 {
		w.t.Fatalf("want one application %q, have %+v", clientID, all)
	}
	return all[0]
}

func versionsRequest(software string) *kmsg.ApiVersionsRequest {
	return &kmsg.ApiVersionsRequest{ClientSoftwareName: software, ClientSoftwareVersion: "1.2"}
}

func TestClientsReportHasOnlyAuthorizedTopicsThatExist(t *testing.T) {
	w := newClientsWorld(t)
	for _, topic := range []string{"ok-w", "ok-r", "ok-id", "denied", "secret"} {
		w.lead(topic, 1, 0)
	}
	w.allow("Topic:ok-* Read,Write", "Topic:denied Describe", "Topic:secret Write")
	c := w.dial(w.clients)
	defer c.Close()
	var in, out int64
	send := func(version int16, req kmsg.Request) {
		_, sent, received := w.sendAs(c, "app", version, req)
		in += sent
		out += received
	}
	send(0, versionsRequest(""))
	send(3, versionsRequest("lib"))
	for _, topic := range []string{"ok-w", "ok-absent", "denied", "secret"} {
		send(9, produceOne(topic, 0, 1, batch(1, 100)))
	}
	for _, topic := range []string{"ok-r", "ok-absent", "denied"} {
		send(3, fetchOne(topic, 0, 0))
	}
	send(13, fetchOne("ok-id", 0, 0))

	w.allow("Cluster:kafka-cluster DescribeConfigs,AlterConfigs", "Topic:* Describe")
	if r := w.clientsReport(clientstatus.Filter{}); !r.Denied || len(r.Applications) != 0 {
		t.Errorf("without Describe on the cluster: %+v", r)
	}
	w.allow("Cluster:kafka-cluster Describe", "Topic:ok-* Describe", "Topic:denied Describe")
	a := w.application("app")
	names := func(topics []clientstatus.Topic) (all []string) {
		for _, t := range topics {
			all = append(all, t.Name)
		}
		return all
	}
	got := fmt.Sprint(a.User, " ", a.Software, " ", a.Version, " ", a.Listener, names(a.Written), names(a.Read), a.HiddenTopics, a.OldRequests)
	if want := "ANONYMOUS lib 1.2 CLIENT[ok-w] [ok-id ok-r] true [Fetch v3]"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if a.BytesIn != in || a.BytesOut != out || a.Connections != 1 {
		t.Errorf("%+v, want %d bytes in and %d out on one connection", a, in, out)
	}
}

func TestIdleConsumerStaysAReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newClientsWorld(t)
		w.lead("first", 1, 0)
		w.lead("later", 1, 0)
		c := w.dial(w.clients)
		defer c.Close()
		req := fetchOne("first", 0, 0)
		req.SessionEpoch = 0
		resp, _, _ := w.sendAs(c, "idle", 12, req)
		req.SessionID, req.SessionEpoch, req.Topics = resp.(*kmsg.FetchResponse).SessionID, 1, fetchOne("later", 0, 0).Topics
		w.sendAs(c, "idle", 12, req)
		want := []clientstatus.Topic{{Name: "first"}, {Name: "later"}}
		if got := w.application("idle").Read; !slices.Equal(got, want) {
			t.Errorf("with a topic that was added to the session: %+v", got)
		}
		time.Sleep(time.Minute)
		req.SessionEpoch, req.Topics = 2, nil
		w.sendAs(c, "idle", 12, req)
		if got := w.application("idle").Read; !slices.Equal(got, want) {
			t.Errorf("after a fetch that names no topic: %+v", got)
		}
	})
}

func TestShareFetchMakesAReader(t *testing.T) {
	w := newShareWorld(t, server.Config{})
	w.lead("t", 1, 0)
	req := shareFetchFirst(1, 0, 1)
	req.MaxWaitMillis = 0
	w.sendAs(w.conn, "worker", 1, req)
	if got := w.application("worker").Read; len(got) != 1 || got[0].Name != "t" {
		t.Errorf("the worker reads %+v", got)
	}
}

func TestClientIDDoesNotMakeABroker(t *testing.T) {
	w := newClientsWorld(t)
	introduce := func(c net.Conn, id string) net.Conn {
		t.Cleanup(func() { c.Close() })
		w.sendAs(c, id, 3, versionsRequest("gracchus"))
		return c
	}
	introduce(w.dial(w.brokers), "2")
	introduce(w.dial(w.clients), "3")
	w.sendAs(introduce(w.dial(w.brokers), "4"), "4", 12, kmsg.NewPtrMetadataRequest())
	w.allow("Cluster:kafka-cluster Describe")
	introduce(w.dial(w.brokers), "5")
	for id, want := range map[string]bool{"2": true, "3": false, "4": false, "5": false} {
		if got := w.application(id).Broker; got != want {
			t.Errorf("client id %s is a broker: %v, want %v", id, got, want)
		}
	}
}

func TestClientsReportWithManyConnections(t *testing.T) {
	race.Skip(t, "the race detector needs much memory for each goroutine")
	if testing.Short() {
		t.Skip("it opens many connections")
	}
	const connections = 10_000
	w := newClientsWorld(t)
	for i := range connections {
		c := w.dial(w.clients)
		t.Cleanup(func() { c.Close() })
		w.sendAs(c, fmt.Sprint("consumer-billing-", i), 3, versionsRequest("apache-kafka-java"))
	}
	r := w.clientsReport(clientstatus.Filter{})
	open := 0
	for _, a := range r.Applications {
		if strings.HasPrefix(a.ClientID, "consumer-") {
			open += a.Connections
		}
	}
	if open != connections || r.Omitted != 0 {
		t.Errorf("the report has %d connections, and omits %d applications", open, r.Omitted)
	}
}

func TestFilterFindsClientsBeyondTheLimit(t *testing.T) {
	all := make([]clientstatus.Application, 100)
	for i := range all {
		all[i] = clientstatus.Application{Identity: clientstatus.Identity{User: fmt.Sprint("u", i), ClientID: strings.Repeat("<", 100)}}
	}
	all[70].Connections = 1
	all[80].Read = []clientstatus.Topic{{Name: "t"}}
	const room = 2000
	for _, c := range []struct {
		filter  clientstatus.Filter
		first   string
		omitted int
	}{{clientstatus.Filter{}, "u70", 98}, {clientstatus.Filter{Topic: "t"}, "u80", 0}, {clientstatus.Filter{User: "User:u90"}, "u90", 0}} {
		selected, omitted := selectClients(all, c.filter, room)
		encoded, _ := json.Marshal(selected)
		if selected[0].User != c.first || omitted != c.omitted || len(encoded) > room {
			t.Errorf("%+v: %s is first, %d are omitted, %d bytes", c.filter, selected[0].User, omitted, len(encoded))
		}
	}
}
