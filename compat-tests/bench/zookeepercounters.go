package main

import (
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"time"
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
	mntr, err := fourLetters(addr, "mntr")
	if err != nil {
		return requestCounters{}, err
	}
	cons, err := fourLetters(addr, "cons")
	if err != nil {
		return requestCounters{}, err
	}
	return parseCounters(mntr, cons)
}

func fourLetters(addr, command string) (string, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(answerLimit)); err != nil {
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
		return requestCounters{}, fmt.Errorf("ZooKeeper reports no counters: mntr has %q, and cons has %q", clip(mntr, 200), clip(cons, 200))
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

// requestCount has the requests of a period.
type requestCount struct {
	length   time.Duration
	all      float64
	sessions map[int64]float64 // only of the connections that are open at the end
}

// since counts the requests after an earlier reading. It leaves out those of one session.
func (c requestCounters) since(before requestCounters, except int64) requestCount {
	count := requestCount{length: c.at.Sub(before.at), all: c.all - before.all, sessions: map[int64]float64{}}
	for connection, n := range c.connections {
		count.sessions[connection.session] += n - before.connections[connection]
	}
	count.all -= count.sessions[except]
	delete(count.sessions, except)
	return count
}

// countRequests counts the requests of all others while a function runs.
func (o *zooKeeperObserver) countRequests(do func() error) (requestCount, error) {
	before, err := readCounters(o.addr)
	if err != nil {
		return requestCount{}, err
	}
	if err := do(); err != nil {
		return requestCount{}, err
	}
	after, err := readCounters(o.addr)
	if err != nil {
		return requestCount{}, err
	}
	return after.since(before, o.conn.SessionID()), nil
}
