package integration

import (
	"context"
	"encoding/binary"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/protocol"
)

// script takes a request of a mirror. It may change it before it calls forward, and the response afterwards.
type script func(req kmsg.Request, forward func() kmsg.Response) kmsg.Response

// sourceProxy stands between a target and its source, and makes the source behave as Kafka would.
type sourceProxy struct {
	mu      sync.Mutex
	scripts []script
}

// withProxy is withSites with a proxy. The source's own clients do not use it.
func withProxy(t *testing.T, test func(t *testing.T, source, target *site, proxy *sourceProxy)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		there, here := simulator.NewHost(), simulator.NewHost()
		source := newSite(t, there, sourceAddress)
		simulator.CreateTopic(t, source.client, "t", 1, nil)
		proxy := startProxy(t, here, there)
		test(t, source, newSite(t, here, simulator.HostAddress), proxy)
	})
}

// startProxy lets sourceAddress in the network of here lead to the source on there.
func startProxy(t *testing.T, here, there *simulator.Host) *sourceProxy {
	proxy := &sourceProxy{}
	listener := here.Listen(sourceAddress)
	var running sync.WaitGroup
	running.Go(func() { proxy.accept(listener, there, &running) })
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	return proxy
}

// add adds a script. It sees the responses after the earlier ones.
func (p *sourceProxy) add(s script) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.scripts = append(p.scripts, s)
}

// onFetch adds a script for fetches.
func (p *sourceProxy) onFetch(s func(req *kmsg.FetchRequest, forward func() *kmsg.FetchResponse) *kmsg.FetchResponse) {
	p.add(func(req kmsg.Request, forward func() kmsg.Response) kmsg.Response {
		if fetch, ok := req.(*kmsg.FetchRequest); ok {
			return s(fetch, func() *kmsg.FetchResponse { return forward().(*kmsg.FetchResponse) })
		}
		return forward()
	})
}

// onResponse adds a script that changes the responses of one type.
func onResponse[R kmsg.Response](p *sourceProxy, change func(R)) {
	p.add(func(_ kmsg.Request, forward func() kmsg.Response) kmsg.Response {
		resp := forward()
		if r, ok := resp.(R); ok {
			change(r)
		}
		return resp
	})
}

// limitVersion lets the source know a request only up to a version.
func (p *sourceProxy) limitVersion(key kmsg.Key, version int16) {
	onResponse(p, func(resp *kmsg.ApiVersionsResponse) {
		for i, k := range resp.ApiKeys {
			if k.ApiKey == key.Int16() {
				resp.ApiKeys[i].MaxVersion = version
			}
		}
	})
}

func (p *sourceProxy) accept(listener *inproc.Listener, source *simulator.Host, running *sync.WaitGroup) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		running.Go(func() {
			defer client.Close()
			server, err := source.Dial(context.Background(), sourceAddress)
			if err != nil {
				return
			}
			defer server.Close()
			for p.pass(client, server) == nil {
			}
		})
	}
}

// pass passes one request and its response.
func (p *sourceProxy) pass(client, server net.Conn) error {
	frame, err := protocol.ReadFrame(client, 1<<30, nil)
	if err != nil {
		return err
	}
	h, body, err := protocol.ParseRequestHeader(frame)
	if err != nil {
		return err
	}
	req := kmsg.RequestForKey(int16(h.Key))
	req.SetVersion(h.Version)
	if err := req.ReadFrom(body); err != nil {
		return err
	}
	forward := func() kmsg.Response {
		resp := req.ResponseKind()
		err = exchange(server, req, resp)
		return resp
	}
	p.mu.Lock()
	scripts := slices.Clone(p.scripts)
	p.mu.Unlock()
	for _, s := range scripts {
		inner := forward
		forward = func() kmsg.Response { return s(req, inner) }
	}
	frame = forward().AppendTo(protocol.AppendResponseHeader(nil, h.Key, h.Version, h.CorrelationID))
	if err == nil {
		_, err = client.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	}
	return err
}

func exchange(server net.Conn, req kmsg.Request, resp kmsg.Response) error {
	if err := protocol.WriteRequest(server, 1, "proxy", req); err != nil {
		return err
	}
	frame, err := protocol.ReadFrame(server, 1<<30, nil)
	if err != nil {
		return err
	}
	_, body, err := protocol.ParseResponseHeader(frame, protocol.APIKey(req.Key()), req.GetVersion())
	if err != nil {
		return err
	}
	return resp.ReadFrom(body)
}

// eachPart calls f for each partition of a response.
func eachPart(resp *kmsg.FetchResponse, f func(topic *kmsg.FetchResponseTopic, p *kmsg.FetchResponseTopicPartition)) {
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			f(&resp.Topics[i], &resp.Topics[i].Partitions[j])
		}
	}
}
