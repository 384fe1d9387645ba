package zkserver

import (
	"fmt"
	"runtime"
	"strings"
	"time"
)

// "Four-letter words" are ZooKeeper's commands for monitoring. A tool sends one, such as ruok, as plain text on a new connection, and
// gets a text back. The formats here are ZooKeeper's, because tools parse them.

// ProtocolVersion is the ZooKeeper release whose behaviour the server implements. The
// four-letter words report it.
const ProtocolVersion = "3.8.4"

// versionLine has the format that clients parse. The build date is a placeholder.
const versionLine = ProtocolVersion + "-gracchus-embedded, built on 1970-01-01 00:00 UTC"

// fourLetterWords are the four-letter words of ZooKeeper 3.8. The server supports those with the value true. It answers
// the others as ZooKeeper answers a word that is not in its whitelist.
var fourLetterWords = map[string]bool{
	"ruok": true, "srvr": true, "stat": true, "mntr": true, "isro": true, "envi": true,
	"conf": false, "cons": false, "crst": false, "dirs": false, "dump": false, "gtmk": false,
	"hash": false, "srst": false, "stmk": false, "wchc": false, "wchp": false, "wchs": false,
}

func isFourLetterWord(w string) bool {
	_, ok := fourLetterWords[w]
	return ok
}

// stats are the numbers that the four-letter words report. The loop owns them.
type stats struct {
	received, sent int64
	commits        int64
	min, max, sum  time.Duration // latency of requests, from arrival to response
}

func (s *stats) record(d time.Duration) {
	if s.received == 0 || d < s.min {
		s.min = d
	}
	s.received++
	s.max = max(s.max, d)
	s.sum += d
}

// avg returns the average latency in milliseconds.
func (s *stats) avg() float64 {
	if s.received == 0 {
		return 0
	}
	return float64(s.sum.Microseconds()) / 1000 / float64(s.received)
}

func (l *loop) fourLetterResponse(w string) string {
	switch w {
	case "ruok":
		return "imok"
	case "isro":
		return "rw"
	case "envi":
		// kazoo, the client for Python, reads the version from this response. ZooKeeper's lines about Java are left out.
		return fmt.Sprintf("Environment:\nzookeeper.version=%s\nos.name=%s\nos.arch=%s\n", versionLine, runtime.GOOS, runtime.GOARCH)
	case "srvr", "stat":
		return l.serverReport(w == "stat")
	case "mntr":
		return l.monitorReport()
	}
	return w + " is not executed because it is not in the whitelist.\n"
}

func (l *loop) connectedSessions() []*session {
	var out []*session
	for _, s := range l.sessions {
		if s.conn != nil {
			out = append(out, s)
		}
	}
	return out
}

// outstanding returns the number of requests that wait in the queues of the connections that have a session.
func (l *loop) outstanding() int {
	n := 0
	for _, s := range l.connectedSessions() {
		s.conn.mu.Lock()
		n += len(s.conn.queue)
		s.conn.mu.Unlock()
	}
	return n
}

// serverReport returns the response to srvr. If clients is true, it returns the response to stat, which also lists the connections.
func (l *loop) serverReport(clients bool) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Zookeeper version: %s\n", versionLine)
	if clients {
		b.WriteString("Clients:\n")
		for _, s := range l.connectedSessions() {
			c := s.conn
			c.mu.Lock()
			queued := len(c.queue)
			c.mu.Unlock()
			fmt.Fprintf(&b, " /%s[1](queued=%d,recved=%d,sent=%d)\n", c.nc.RemoteAddr(), queued, c.received.Load(), c.sent.Load())
		}
		b.WriteString("\n")
	}
	fmt.Fprintf(&b, "Latency min/avg/max: %d/%.4f/%d\n", l.stats.min.Milliseconds(), l.stats.avg(), l.stats.max.Milliseconds())
	fmt.Fprintf(&b, "Received: %d\nSent: %d\nConnections: %d\nOutstanding: %d\n",
		l.stats.received, l.stats.sent, len(l.connectedSessions()), l.outstanding())
	fmt.Fprintf(&b, "Zxid: 0x%x\nMode: standalone\nNode count: %d\n", l.zxid, len(l.tree.nodes))
	return b.String()
}

func (l *loop) monitorReport() string {
	ephemerals := 0
	for _, paths := range l.tree.ephemerals {
		ephemerals += len(paths)
	}
	var b strings.Builder
	values := []struct {
		key   string
		value any
	}{
		{"version", versionLine},
		{"server_state", "standalone"},
		{"avg_latency", l.stats.avg()},
		{"min_latency", l.stats.min.Milliseconds()},
		{"max_latency", l.stats.max.Milliseconds()},
		{"packets_received", l.stats.received},
		{"packets_sent", l.stats.sent},
		{"num_alive_connections", len(l.connectedSessions())},
		{"outstanding_requests", l.outstanding()},
		{"uptime", l.clock.now().Milliseconds()},
		{"znode_count", len(l.tree.nodes)},
		{"watch_count", l.watches.total},
		{"ephemerals_count", ephemerals},
		{"approximate_data_size", l.tree.dataBytes},
		{"global_sessions", len(l.sessions)},
		{"commit_count", l.stats.commits},
	}
	for _, kv := range values {
		fmt.Fprintf(&b, "zk_%s\t%v\n", kv.key, kv.value)
	}
	return b.String()
}
