package zkwatch

import (
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
)

// requestCounters are ZooKeeper's counters of received requests at one moment. They include pings.
type requestCounters struct {
	at          time.Time
	all         float64                  // since the server's start, also of connections that have ended
	connections map[zkConnection]float64 // the open ones
}

type zkConnection struct {
	client  string // host:port
	session int64
}

var (
	receivedLine   = regexp.MustCompile(`zk_packets_received\s+(\d+)`)
	connectionLine = regexp.MustCompile(`(\S+)\[\d+\]\(queued=\d+,recved=(\d+),sent=\d+,sid=0x([0-9a-f]+)`)
)

func readCounters(addr string) (requestCounters, error) {
	mntr, err := FourLetters(addr, "mntr")
	if err != nil {
		return requestCounters{}, err
	}
	cons, err := FourLetters(addr, "cons")
	if err != nil {
		return requestCounters{}, err
	}
	return parseCounters(mntr, cons)
}

func FourLetters(addr, command string) (string, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(timeout.Response)); err != nil {
		return "", err
	}
	if _, err := io.WriteString(conn, command); err != nil {
		return "", err
	}
	response, err := io.ReadAll(conn)
	return string(response), err
}

func parseCounters(mntr, cons string) (requestCounters, error) {
	received := receivedLine.FindStringSubmatch(mntr)
	lines := connectionLine.FindAllStringSubmatch(cons, -1)
	if received == nil || lines == nil {
		return requestCounters{}, fmt.Errorf("ZooKeeper reports no counters: mntr has %q, and cons has %q", format.Clip(mntr, 200),
			format.Clip(cons, 200))
	}
	all, err := strconv.ParseFloat(received[1], 64)
	if err != nil {
		return requestCounters{}, err
	}
	c := requestCounters{at: time.Now(), all: all, connections: map[zkConnection]float64{}}
	for _, line := range lines {
		n, err := strconv.ParseFloat(line[2], 64)
		if err != nil {
			return requestCounters{}, err
		}
		session, err := strconv.ParseUint(line[3], 16, 64)
		if err != nil {
			return requestCounters{}, err
		}
		c.connections[zkConnection{client: line[1], session: int64(session)}] = n
	}
	return c, nil
}

// RequestCount has the requests of a period.
type RequestCount struct {
	Length   time.Duration
	All      float64
	Sessions map[int64]float64 // only of the connections that are open at the end
}

// since counts the requests after an earlier reading. It leaves out those of one session.
func (c requestCounters) since(before requestCounters, except int64) RequestCount {
	count := RequestCount{Length: c.at.Sub(before.at), All: c.all - before.all, Sessions: map[int64]float64{}}
	for connection, n := range c.connections {
		count.Sessions[connection.session] += n - before.connections[connection]
	}
	count.All -= count.Sessions[except]
	delete(count.Sessions, except)
	return count
}

// CountRequests counts the requests of all others while a function runs.
func (o *Observer) CountRequests(do func() error) (RequestCount, error) {
	before, err := readCounters(o.Addr)
	if err != nil {
		return RequestCount{}, err
	}
	if err := do(); err != nil {
		return RequestCount{}, err
	}
	after, err := readCounters(o.Addr)
	if err != nil {
		return RequestCount{}, err
	}
	return after.since(before, o.Conn.SessionID()), nil
}
