// Package wire is a minimal Kafka client. It sends single requests, and builds frames and batches.
package wire

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// Conn is a connection with one request at a time, like a consumer's connection to its
// coordinator. It needs little processor time, so one process can keep a broker busy with
// hundreds of them. Only one goroutine may use it.
type Conn struct {
	Socket net.Conn
	sent   int32 // number of requests so far
	Frame  []byte
}

// Versions are the request versions of the Java clients of Kafka 3.9, and those of Kafka 4.3 for its new groups.
var Versions = map[kmsg.Key]int16{
	kmsg.ApiVersions: 4, kmsg.FindCoordinator: 6, kmsg.JoinGroup: 9, kmsg.SyncGroup: 5, kmsg.Heartbeat: 4, kmsg.LeaveGroup: 5,
	kmsg.OffsetCommit: 9, kmsg.OffsetFetch: 9, kmsg.Metadata: 12, kmsg.DescribeConfigs: 4, kmsg.IncrementalAlterConfigs: 1,
	kmsg.InitProducerID: 5, kmsg.Produce: 11, kmsg.Fetch: 17, kmsg.CreateTopics: 7, kmsg.ListOffsets: 9,
	kmsg.ConsumerGroupHeartbeat: 1, kmsg.ConsumerGroupDescribe: 1, kmsg.DescribeQuorum: 2,
	kmsg.StreamsGroupHeartbeat: 0, kmsg.StreamsGroupDescribe: 0,
	kmsg.ShareGroupHeartbeat: 1, kmsg.ShareFetch: 2, kmsg.ShareAcknowledge: 2, kmsg.DescribeShareGroupOffsets: 1,
}

// Dial opens a connection and sends an ApiVersions request, as every client does first.
func Dial(addr string) (*Conn, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	return greet(conn)
}

func DialTLS(addr string, config *tls.Config) (*Conn, error) {
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: timeout.Response}, "tcp", addr, config)
	if err != nil {
		return nil, err
	}
	return greet(conn)
}

func greet(conn net.Conn) (*Conn, error) {
	w := &Conn{Socket: conn}
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "bench", "1"
	if _, err := w.Ask(request); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return w, nil
}

var Formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench"))

// Ask sends a request and returns the answer.
func (w *Conn) Ask(request kmsg.Request) (kmsg.Response, error) {
	key := kmsg.Key(request.Key())
	request.SetVersion(Versions[key])
	w.sent++
	w.Frame = Formatter.AppendRequest(w.Frame[:0], request, w.sent)
	if err := w.Socket.SetDeadline(time.Now().Add(timeout.Response)); err != nil {
		return nil, err
	}
	if _, err := w.Socket.Write(w.Frame); err != nil {
		return nil, err
	}
	if err := w.ReadFrame(); err != nil {
		return nil, fmt.Errorf("the answer to %s: %w", key.Name(), err)
	}
	response := request.ResponseKind()
	response.SetVersion(request.GetVersion())
	header := 4
	if response.IsFlexible() && key != kmsg.ApiVersions {
		header++ // no tags
	}
	if len(w.Frame) < header || binary.BigEndian.Uint32(w.Frame) != uint32(w.sent) {
		return nil, fmt.Errorf("the answer to %s is not to the request that was sent", key.Name())
	}
	return response, response.ReadFrom(w.Frame[header:])
}

func (w *Conn) ReadFrame() error {
	w.Frame = append(w.Frame[:0], 0, 0, 0, 0)
	if _, err := io.ReadFull(w.Socket, w.Frame); err != nil {
		return err
	}
	size := int(binary.BigEndian.Uint32(w.Frame))
	w.Frame = slices.Grow(w.Frame[:0], size)[:size]
	_, err := io.ReadFull(w.Socket, w.Frame)
	return err
}

func (w *Conn) Close() error { return w.Socket.Close() }

func HangUp(open []*Conn) {
	for _, w := range open {
		if w != nil {
			_ = w.Close() // only frees it
		}
	}
}

// Insist repeats a request until the coordinator is available.
func (w *Conn) Insist(ask func() (code int16, err error)) (err error) {
	unavailable := []error{kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator}
	poll.Within(timeout.Load).Every(2 * time.Millisecond).Reaches(func() bool {
		var code int16
		code, err = ask()
		if err != nil {
			return true
		}
		err = kerr.ErrorForCode(code)
		return !slices.Contains(unavailable, err)
	})
	return err
}
