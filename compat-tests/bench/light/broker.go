// Package light has light brokers. They run inside the benchmark's process and have no logs, so one host can give a real
// controller hundreds of them. A plan has their topics, and a view checks what the controller tells one of them.
package light

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/network"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
	"github.com/gracchus-mq/gracchus/protocol"
	primitives "github.com/gracchus-mq/gracchus/protocol/wire"
)

// Broker stands in for a broker, inside the benchmark's process. It has no logs. It accepts the controller's
// requests and checks them. For the tools, it describes itself, and passes other requests to a real broker.
type Broker struct {
	ID       int32
	Listener net.Listener
	realAddr string
	Stop     context.CancelFunc

	Received atomic.Int64          // bytes from the controller
	Fault    atomic.Pointer[error] // the first request of the controller that made no sense

	mu   sync.Mutex // held while a request of the controller arrives
	view *View
}

func Start(view *View, realAddr string) (*Broker, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	context.AfterFunc(ctx, func() { listener.Close() })
	l := &Broker{ID: view.id, Listener: listener, realAddr: realAddr, Stop: stop, view: view}
	go network.AcceptAll(listener, func(conn net.Conn) { l.serve(ctx, conn) })
	return l, nil
}

func (l *Broker) Change(do func(*View)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	do(l.view)
}

// Lacks returns nil if a controller has told this broker everything. It does not wait for a request that is arriving.
func (l *Broker) Lacks(controller int32) error {
	if !l.mu.TryLock() {
		return fmt.Errorf("light broker %d still receives a request", l.ID)
	}
	defer l.mu.Unlock()
	return l.view.lacks(controller)
}

func (l *Broker) serve(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	window := make([]byte, scanWindow)
	for {
		if _, err := io.ReadFull(conn, window[:4]); err != nil {
			return
		}
		response, err := l.respond(newScanner(conn, int(primitives.Int32(window)), window))
		if err != nil {
			return
		}
		if _, err := conn.Write(response); err != nil {
			return
		}
	}
}

func (l *Broker) respond(s *scanner) ([]byte, error) {
	size := s.Len() + s.unread
	h, body, err := protocol.ParseRequestHeader(s.Rest())
	if err != nil {
		return nil, err
	}
	var response kmsg.Response
	switch h.Key {
	case protocol.UpdateMetadata, protocol.LeaderAndIsr, protocol.StopReplica:
		l.Received.Add(int64(4 + size))
		s.Take(s.Len() - len(body))
		response, err = l.obey(h, s)
	case protocol.DescribeLogDirs:
		_, err = s.remainder()
		response = l.describeLogDirs(h.Version)
	case protocol.DescribeConfigs:
		s.Take(s.Len() - len(body))
		response, err = describeNoConfigs(h.Version, s)
	default:
		return l.passOn(s)
	}
	if err != nil {
		return nil, err
	}
	frame := protocol.AppendResponseHeader(make([]byte, 4), h.Key, h.Version, h.CorrelationID)
	return wire.Sized(response.AppendTo(frame), 0), nil
}

// obey handles a request of the controller. The plan gives it no reason to stop a replica of a live broker.
func (l *Broker) obey(h protocol.RequestHeader, s *scanner) (kmsg.Response, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var response kmsg.Response
	switch {
	case h.Key == protocol.UpdateMetadata && h.Version == updateMetadataVersion:
		response = l.view.updateMetadata(s)
	case h.Key == protocol.LeaderAndIsr && h.Version == leaderAndISRVersion:
		response = l.view.leaderAndISR(s)
	}
	if s.err != nil {
		l.view.controller = 0 // a real broker would not have used any part of the request
		return nil, s.err
	}
	if response == nil || !s.complete() {
		err := fmt.Errorf("light broker %d got a %s request of version %d that does not fit the cluster",
			l.ID, kmsg.NameForKey(int16(h.Key)), h.Version)
		l.Fault.CompareAndSwap(nil, &err)
		return nil, err
	}
	return response, nil
}

// describeLogDirs reports all replicas. Their sizes differ by broker, so that there is something to balance.
func (l *Broker) describeLogDirs(version int16) kmsg.Response {
	plan := l.view.plan
	dir := kmsg.DescribeLogDirsResponseDir{Dir: "/light", TotalBytes: 1 << 44, UsableBytes: 1 << 43}
	for _, number := range plan.HostedBy(l.ID) {
		name := plan.Topics[number/plan.Each]
		if len(dir.Topics) == 0 || dir.Topics[len(dir.Topics)-1].Topic != name {
			dir.Topics = append(dir.Topics, kmsg.DescribeLogDirsResponseDirTopic{Topic: name})
		}
		topic := &dir.Topics[len(dir.Topics)-1]
		replica := kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: int32(number % plan.Each), Size: 100e6}
		if plan.Replicas[number][0] == firstLightID {
			replica.Size *= 2
		}
		topic.Partitions = append(topic.Partitions, replica)
	}
	return &kmsg.DescribeLogDirsResponse{Version: version, Dirs: []kmsg.DescribeLogDirsResponseDir{dir}}
}

// describeNoConfigs responds without settings. So the broker seems to lack the reports of Gracchus.
func describeNoConfigs(version int16, s *scanner) (kmsg.Response, error) {
	body, err := s.remainder()
	if err != nil {
		return nil, err
	}
	request := kmsg.DescribeConfigsRequest{Version: version}
	if err := request.ReadFrom(body); err != nil {
		return nil, err
	}
	response := &kmsg.DescribeConfigsResponse{Version: version}
	for _, r := range request.Resources {
		described := kmsg.DescribeConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName}
		response.Resources = append(response.Resources, described)
	}
	return response, nil
}

func (l *Broker) passOn(s *scanner) (response []byte, err error) {
	request, err := s.remainder()
	if err != nil {
		return nil, err
	}
	conn, err := net.Dial("tcp", l.realAddr)
	if err != nil {
		return nil, err
	}
	w := &wire.Conn{Socket: conn}
	defer func() { err = errors.Join(err, w.Close()) }()
	if _, err := conn.Write(framed(request)); err != nil {
		return nil, err
	}
	if err := w.ReadFrame(); err != nil {
		return nil, err
	}
	return framed(w.Frame), nil
}

func framed(content []byte) []byte { return wire.Sized(append(make([]byte, 4), content...), 0) }
