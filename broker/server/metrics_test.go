package server

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
)

// samples returns the metrics of a server by name and labels.
func (h *harness) samples() map[string]float64 {
	h.t.Helper()
	var r metrics.Registry
	r.Add(h.srv.WriteMetrics)
	var text strings.Builder
	if err := r.Write(&text); err != nil {
		h.t.Fatal(err)
	}
	all := map[string]float64{}
	for line := range strings.Lines(text.String()) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		number, err := strconv.ParseFloat(value, 64)
		if err != nil {
			h.t.Fatalf("%q: %v", line, err)
		}
		if _, twice := all[name]; twice {
			h.t.Errorf("%s is there twice", name)
		}
		all[name] = number
	}
	return all
}

// Each part of a request's time is in the metric for it, however the response is sent.
func TestTimesOfRequests(t *testing.T) {
	const work, wait, later = 10 * time.Millisecond, 40 * time.Millisecond, 70 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		response := func(r *Request) *Response {
			p := r.NewResponse()
			p.ErrorCode = kerr.NotLeaderForPartition.Code
			return p
		}
		direct := func(_ context.Context, r *Request) error {
			time.Sleep(work)
			r.Pause()
			time.Sleep(wait)
			r.Resume()
			r.Send(response(r))
			return nil
		}
		queued := func(_ context.Context, r *Request) error {
			time.Sleep(work)
			q := r.Queue(response(r))
			time.AfterFunc(later, q.Release)
			return nil
		}
		delayed := func(_ context.Context, r *Request) error {
			time.Sleep(work)
			d := r.Delay(func() {})
			time.AfterFunc(later, func() { d.Send(d.NewResponse()) })
			return nil
		}
		h := start(t, "pipe", Config{}, Listener{}, Route{Key: protocol.Metadata, Max: 4, Handle: direct},
			Route{Key: protocol.Produce, Max: 8, Handle: queued}, Route{Key: protocol.Fetch, Max: 4, Handle: delayed})
		c := h.dial()
		for i := range int32(3) {
			for _, key := range []protocol.APIKey{protocol.Metadata, protocol.Produce, protocol.Fetch} {
				write(t, c, frame(key, 4, i, "12345"))
				expect(t, c, i, "")
			}
		}
		synctest.Wait()
		got := h.samples()
		for _, want := range []struct {
			request              string
			total, local, remote time.Duration
			code                 string
		}{
			{"Metadata", work + wait, work, wait, "NOT_LEADER_OR_FOLLOWER"},
			{"Produce", work + later, work, later, "NOT_LEADER_OR_FOLLOWER"},
			{"Fetch", work + later, work, later, "NONE"},
			{"FetchConsumer", work + later, work, later, "NONE"},
		} {
			for name, d := range map[string]time.Duration{"totaltimems": want.total, "localtimems": want.local, "remotetimems": want.remote, "requestqueuetimems": 0, "responsequeuetimems": 0, "responsesendtimems": 0, "throttletimems": 0} {
				sample := fmt.Sprintf(`kafka_network_requestmetrics_%s{request=%q,quantile="0.95"}`, name, want.request)
				ms := d.Seconds() * 1000
				if value, ok := got[sample]; !ok || math.Abs(value-ms) > 0.13*ms {
					t.Errorf("%s is %v, want %v", sample, value, ms)
				}
				if count := fmt.Sprintf(`kafka_network_requestmetrics_%s_count_total{request=%q}`, name, want.request); got[count] != 3 {
					t.Errorf("%s is %v, want 3", count, got[count])
				}
			}
			for sample, value := range map[string]float64{
				fmt.Sprintf(`kafka_network_requestmetrics_requests_total{request=%q,version="4"}`, want.request):       3,
				fmt.Sprintf(`kafka_network_requestmetrics_errors_total{request=%q,error=%q}`, want.request, want.code): 3,
			} {
				if got[sample] != value {
					t.Errorf("%s is %v, want %v", sample, got[sample], value)
				}
			}
		}
		if _, ok := got[`kafka_network_requestmetrics_totaltimems_count_total{request="FetchFollower"}`]; ok {
			t.Error("there are fetches of followers")
		}
		for sample, want := range map[string]float64{
			`kafka_server_socket_server_metrics_connection_count{listener="PLAINTEXT",networkProcessor="0"}`:                                                                  1,
			`kafka_server_socket_server_metrics_connections_software{clientSoftwareName="unknown",clientSoftwareVersion="unknown",listener="PLAINTEXT",networkProcessor="0"}`: 1,
			`kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent`:                                                                                              1,
		} {
			if got[sample] != want {
				t.Errorf("%s is %v, want %v", sample, got[sample], want)
			}
		}
		c.Close()
	})
}

// What waits is counted while it waits.
func TestWaitingResponses(t *testing.T) {
	route, queued := holdRoute()
	h := start(t, "tcp", Config{}, Listener{}, route)
	c := h.dial()
	const waiting = `kafka_server_delayedoperationpurgatory_purgatorysize{delayedOperation="Produce"}`
	write(t, c, frame(protocol.Produce, 3, 1, ""))
	response := <-queued
	if got := h.samples()[waiting]; got != 1 {
		t.Errorf("%s is %v, want 1", waiting, got)
	}
	response.Release()
	expect(t, c, 1, "")
}

func TestErrorCodes(t *testing.T) {
	heartbeat := kmsg.NewPtrHeartbeatResponse()
	heartbeat.ErrorCode = 25
	commit := kmsg.NewPtrOffsetCommitResponse()
	commit.Topics = []kmsg.OffsetCommitResponseTopic{{}, {Partitions: []kmsg.OffsetCommitResponseTopicPartition{{}, {ErrorCode: 3}, {ErrorCode: 4}}}}
	good := kmsg.NewPtrOffsetCommitResponse()
	good.Topics = commit.Topics[:1]
	for _, test := range []struct {
		resp kmsg.Response
		want int16
	}{{heartbeat, 25}, {commit, 3}, {good, 0}, {kmsg.NewPtrApiVersionsResponse(), 0}} {
		if got := errorCodeOf(test.resp); got != test.want {
			t.Errorf("%T: %d, want %d", test.resp, got, test.want)
		}
	}
	// Every response that has error codes is counted.
	for key := range int16(maxAPIKey) {
		if r := kmsg.ResponseForKey(key); r != nil {
			errorCodeOf(r)
		}
	}
	for code, want := range map[int16]string{-1: "UNKNOWN_SERVER_ERROR", 3: "UNKNOWN_TOPIC_OR_PARTITION", 6: "NOT_LEADER_OR_FOLLOWER"} {
		if got := errorName(code); got != want {
			t.Errorf("code %d is %s, want %s", code, got, want)
		}
	}
}
