// Package server owns the broker's sockets: it accepts connections, reads
// bounded frames, hands each request to the [Route] of its API key, which has the
// handler, and writes the responses in the order of the requests.
//
// # Words
//
//   - A frame is one request on the wire: a size field of 4 bytes, and that many bytes.
//   - The chunk is the small pooled buffer into which a connection reads. A frame that does not fit there is large, and gets a
//     buffer of its own, the body.
//   - A slot is a permit of a semaphore.
//   - A lane has the limits that the requests of one route share. Each route has one for clients and one for brokers, so that
//     clients cannot hold brokers up.
//   - An internal listener serves the broker's requests to itself. No limits and no ACLs apply to it.
//   - A connection drains when the server stops or its listener is removed: it sends its responses, and reads no more requests.
//   - The overflow holds the connections of the inter-broker listener for which the connection limits have no room.
//   - A backlog is a range of records that is not in the page cache.
//
// All connections share the budgets. A peer is the other end of a connection. Package failover defines probes.
//
// # Goroutines
//
// Each connection has one reader goroutine. It reads a frame, finds the route and runs the
// handler. It reads the next frame only after the handler has returned. As in Kafka, a
// connection has one request at a time, and responses are sent in the order of the requests.
//
// Some handlers return before their response is sent, such as those of Produce and Fetch.
//
// After its append, a Produce with acks=all only has to wait for replicas. Its handler puts the
// finished response into the connection's response queue with [Request.Queue] and returns. The
// reader then handles further requests of the same key, if the route sets Overlap. Requests of other
// keys wait until the queue is empty. Pipelined produce requests therefore do not wait for each other.
//
// A Fetch without enough records has no response yet. Its handler reserves a place in the queue with [Request.Delay] and returns; the
// response is "delayed". The reader waits for the next frame, and notices at once if the client disconnects. The goroutine that
// completes the fetch sends the response.
//
// A queued response is "released" when it may be sent, for example when the replicas have the
// records. One of three goroutines writes a response:
//
//   - the reader, if the queue is empty;
//   - the goroutine that releases the response, if no other is queued. It writes only as much as the
//     socket takes without blocking;
//   - in all other cases a flusher goroutine. It writes all responses that are ready with one writev,
//     and ends when there are none.
//
// On a server with many connections, the reader of an idle connection ends. The connection then waits in
// one epoll set with all others, and gets a new reader for its next request. See idle_conns.go.
//
// Until this broker is ready, it serves only other brokers; see [Server.Open]. A connection that exceeds the
// connection limits is also served only if it comes from a broker; see overflow.go.
//
// # Memory limits
//
// Each item names what is limited, and the setting that limits it:
//
//   - a frame: MaxFrameBytes;
//   - a frame whose size has arrived, but not its bytes: its buffer grows only as they arrive.
//     The buffer starts with the size of the largest frame that the connection has sent so far;
//   - all frames together: InFlightBytes. Frames that arrive slowly may take only a part of it, so
//     they cannot hold up the others; see frameBudgets;
//   - outstanding responses of one connection: ConnectionInFlightBytes;
//   - memory that handlers need for large requests: WorkBytes, see [Request.Reserve]. A
//     request that needs more than WorkBytes is handled alone, up to MaxWorkBytes;
//   - all packets of connections that are not authenticated: LoginBytes;
//   - responses that are being sent: ResponseBytes. Above it, connections of clients that do not
//     read their responses are closed;
//   - responses with records: FetchResponseBytes and FetchResponseFiles. The responses get
//     fewer records as these limits come near; see [Request.ResponseRoom];
//   - requests of brokers: they have separate budgets of the same sizes, and their own slots for
//     Route.MaxConcurrent and for TLS handshakes. Otherwise clients could stop the whole cluster.
//
// A decoded request can need a hundred times as much memory as its frame. Requests are therefore
// checked and counted before they are decoded. When a limit is reached, the reader stops reading, and TCP slows
// down the client.
package server
