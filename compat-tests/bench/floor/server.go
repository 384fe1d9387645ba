package floor

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/rawsocket"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

// For real clients the floor is a server with one partition. It answers the requests that
// clients send before they fetch or produce. Each connection has a thread that blocks in reads
// and sends.

type floorPartition interface {
	end() int64
	// fetch sends the records for a request of this one partition, now or later.
	fetch(r floorRequest, req *kmsg.FetchRequest) error
	// produce stores a batch and returns the batch's first offset. It may change the batch.
	produce(batch []byte) (int64, error)
	close()
}

type servedPartition struct {
	floorPartition
	topic string
}

// floorServer serves one partition to all clients.
type floorServer struct {
	listener  net.Listener
	folder    string // for files
	partition atomic.Pointer[servedPartition]
	tls       *tlsFloor // for new TLS connections; nil before the first
}

func (s *floorServer) put(topic string, p floorPartition) {
	if before := s.partition.Swap(&servedPartition{p, topic}); before != nil {
		before.close()
	}
}

// floorRequest is a request, with the connection for its answer.
type floorRequest struct {
	socket      int
	correlation uint32
}

// begin returns the start of an answer: space for the size, and the correlation id.
func (r floorRequest) begin(room int) []byte {
	return binary.BigEndian.AppendUint32(make([]byte, 4, room), r.correlation)
}

// beforeRecords is the part of a fetch response before its records, which are n bytes long.
func (r floorRequest) beforeRecords(req *kmsg.FetchRequest, end int64, n int) []byte {
	p := kmsg.NewFetchResponseTopicPartition()
	p.HighWatermark, p.LastStableOffset, p.LogStartOffset = end, end, 0
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	resp.Topics = []kmsg.FetchResponseTopic{{Topic: req.Topics[0].Topic, Partitions: []kmsg.FetchResponseTopicPartition{p}}}
	out := resp.AppendTo(r.begin(2 << 10))
	binary.BigEndian.PutUint32(out[len(out)-4:], uint32(n))
	return wire.Sized(out, n)
}

func (s *floorServer) accept() error {
	return eachClient(s.listener, func(socket *os.File) {
		runtime.LockOSThread()
		defer socket.Close()
		if err := s.serve(int(socket.Fd())); !gone(err) {
			fmt.Fprintln(os.Stderr, "floor:", err)
			os.Exit(1)
		}
	})
}

// eachClient accepts connections until there is an error. It calls serve for each one, in a new
// goroutine, with the socket in blocking mode.
func eachClient(l net.Listener, serve func(socket *os.File)) error {
	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}
		socket, err := blocking(conn)
		if err != nil {
			return err
		}
		go serve(socket)
	}
}

// gone reports whether an error means that the client has closed the connection.
func gone(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, unix.EPIPE) || errors.Is(err, unix.ECONNRESET)
}

func (s *floorServer) serve(socket int) error {
	buffer := make([]byte, 2<<20)                       // after a stall, a producer sends a full batch of 1 MB
	var conn io.Reader = rawsocket.Conn{Socket: socket} // allocated once: there is no garbage collection
	for {
		frame, err := readFrame(conn, buffer)
		if err != nil {
			return err
		}
		req, correlation, err := parseRequest(frame)
		if err != nil {
			return err
		}
		r := floorRequest{socket, correlation}
		if fetch, is := req.(*kmsg.FetchRequest); is {
			if len(fetch.Topics) != 1 || len(fetch.Topics[0].Partitions) != 1 {
				return errors.New("a fetch of other than one partition")
			}
			err = s.partition.Load().fetch(r, fetch)
		} else {
			err = s.answer(r, req)
		}
		if err != nil {
			return err
		}
	}
}

// parseRequest parses ApiVersions requests, and other requests in versions without flexible
// fields.
func parseRequest(frame []byte) (kmsg.Request, uint32, error) {
	const upToClientID = 10
	if len(frame) < upToClientID {
		return nil, 0, io.ErrUnexpectedEOF
	}
	key, version := int16(binary.BigEndian.Uint16(frame)), int16(binary.BigEndian.Uint16(frame[2:]))
	body := frame[upToClientID:]
	if n := int16(binary.BigEndian.Uint16(frame[8:])); n > 0 {
		body = body[min(int(n), len(body)):]
	}
	req := kmsg.RequestForKey(key)
	if req == nil {
		return nil, 0, fmt.Errorf("request with key %d", key)
	}
	if req.SetVersion(version); req.IsFlexible() && len(body) > 0 {
		body = body[1:] // no tags
	}
	return req, binary.BigEndian.Uint32(frame[4:]), req.ReadFrom(body)
}

// served lists the requests that clients need, with the highest version that the floor
// supports. In these versions, a Fetch response ends with the records.
var served = map[kmsg.Key]int16{
	kmsg.Produce: 7, kmsg.Fetch: 11, kmsg.ListOffsets: 5, kmsg.Metadata: 8, kmsg.ApiVersions: 4, kmsg.InitProducerID: 1,
}

func listServed(r *kmsg.ApiVersionsResponse) {
	for key, last := range served {
		r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: last})
	}
}

// answer answers every request except Fetch.
func (s *floorServer) answer(to floorRequest, req kmsg.Request) error {
	partition := s.partition.Load()
	response := req.ResponseKind()
	switch r := response.(type) {
	case *kmsg.ApiVersionsResponse:
		const unsupportedVersion = 35
		if r.Version > served[kmsg.ApiVersions] { // the client asks again with a lower version
			r.Version, r.ErrorCode = 0, unsupportedVersion
		}
		listServed(r)
	case *kmsg.MetadataResponse:
		at := s.listener.Addr().(*net.TCPAddr)
		r.Brokers = []kmsg.MetadataResponseBroker{{NodeID: 1, Host: at.IP.String(), Port: int32(at.Port)}}
		r.ControllerID = 1
		asked := req.(*kmsg.MetadataRequest).Topics
		if len(asked) == 0 {
			asked = []kmsg.MetadataRequestTopic{{Topic: &partition.topic}}
		}
		partitions := []kmsg.MetadataResponseTopicPartition{{Leader: 1, Replicas: []int32{1}, ISR: []int32{1}}}
		for _, t := range asked {
			r.Topics = append(r.Topics, kmsg.MetadataResponseTopic{Topic: t.Topic, Partitions: partitions})
		}
	case *kmsg.ListOffsetsResponse:
		for _, t := range req.(*kmsg.ListOffsetsRequest).Topics {
			of := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				one := kmsg.NewListOffsetsResponseTopicPartition()
				const latest = -1
				if one.Partition, one.Offset = p.Partition, 0; p.Timestamp == latest {
					one.Offset = partition.end()
				}
				of.Partitions = append(of.Partitions, one)
			}
			r.Topics = append(r.Topics, of)
		}
	case *kmsg.InitProducerIDResponse:
		r.ProducerID = 1
	case *kmsg.ProduceResponse:
		of := req.(*kmsg.ProduceRequest).Topics
		if len(of) != 1 || len(of[0].Partitions) != 1 {
			return errors.New("a produce to other than one partition")
		}
		one := kmsg.NewProduceResponseTopicPartition()
		var err error
		if one.BaseOffset, err = partition.produce(of[0].Partitions[0].Records); err != nil {
			return err
		}
		r.Topics = []kmsg.ProduceResponseTopic{{Topic: of[0].Topic, Partitions: []kmsg.ProduceResponseTopicPartition{one}}}
	default:
		return fmt.Errorf("request with key %d", req.Key())
	}
	return rawsocket.Send(to.socket, wire.Sized(response.AppendTo(to.begin(256)), 0), 0)
}
