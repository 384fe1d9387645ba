package server

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
)

func (h *harness) applications() []clientstatus.Application {
	return h.srv.applications.Report(time.Now(), func(string) bool { return true }).Applications
}

// Each way of a response to the socket counts its bytes and its pause once.
func TestApplicationCountsEachResponse(t *testing.T) {
	const pause = 2 * time.Millisecond
	respond := func(_ context.Context, r *Request) error {
		r.Throttle(pause)
		switch string(r.Body) {
		case "sends":
			r.Send(throttledResponse(r.NewResponse()))
		case "queue":
			r.Queue(throttledResponse(r.NewResponse())).Release()
		case "delay":
			later := r.Delay(func() {})
			go later.Send(throttledResponse(later.NewResponse()))
		}
		return nil
	}
	onEach(t, func(t *testing.T, network string) {
		h := start(t, network, Config{}, Listener{}, Route{Key: protocol.Produce, Max: 4, Overlap: true, Handle: respond},
			Route{Key: protocol.Heartbeat, Overlap: true, Handle: sink})
		c := h.dial()
		var in int
		for _, way := range []string{"sends", "queue", "delay"} {
			request := frame(protocol.Produce, 3, 1, way)
			in += len(request)
			write(t, c, request)
			read(t, c)
		}
		pipelined := append(frame(protocol.Heartbeat, 0, 1, ""), frame(protocol.Heartbeat, 0, 2, "")...) // the first response is held back
		in += len(pipelined)
		write(t, c, pipelined)
		read(t, c)
		read(t, c)
		c.Close()
		patiently.Until(t, "the connection has ended", func() bool { return h.srv.conns.total.Load() == 0 })
		a := h.applications()[0]
		if a.Connections != 0 || a.BytesIn != int64(in) || a.BytesOut != 5*12 || a.ThrottledMS != 3*pause.Milliseconds() || a.TLS != (network == "tls") {
			t.Errorf("%+v, want %d bytes in", a, in)
		}
	})
}

func TestOnlyClientsThatHaveLoggedInAreApplications(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, "pipe", Config{}, Listener{SASL: plainMechanisms()}, whoRoute(), versionsRoute())
		c := h.dial()
		for i := range 20 {
			stranger := h.dial()
			write(t, stranger, frameFrom(fmt.Sprint("stranger", i), protocol.ApiVersions, 0, 1, ""))
			read(t, stranger)
			stranger.Close()
		}
		write(t, c, frame(protocol.ApiVersions, 0, 1, ""))
		read(t, c)
		synctest.Wait()
		if got := h.applications(); len(got) != 0 {
			t.Errorf("before any login: %+v", got)
		}
		authenticateAlice(t, c)
		synctest.Wait()
		if got := h.applications(); len(got) != 1 || got[0].User != "alice" || got[0].ClientID != "c" || got[0].Connections != 1 {
			t.Errorf("after a login: %+v", got)
		}
		for i := range 100 {
			write(t, c, frameFrom(fmt.Sprint("id", i), protocol.Metadata, 1, 1, ""))
			read(t, c)
		}
		if n := len(h.applications()); n < 2 || n > 10 {
			t.Errorf("a new client id in each request makes %d applications", n)
		}
	})
}
