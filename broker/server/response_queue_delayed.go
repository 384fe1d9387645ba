package server

// A delayed response has its place in the queue, but does not exist yet, like that of a fetch that waits for records. Its owner
// ends the delay with send, or with abandon.

// pushDelayed reserves the place at the end of the queue for a delayed response. stopWaiting asks its owner to hurry.
func (q *responseQueue) pushDelayed(stopWaiting func(), t timing) *QueuedResponse {
	qr := &QueuedResponse{queue: q, stopWaiting: stopWaiting, timing: t}
	q.add(qr)
	return qr
}

// send sets a delayed response and releases it.
func (qr *QueuedResponse) send(response *Response) {
	qr.queue.mu.Lock()
	qr.response = response
	qr.markNotDelayed()
	qr.queue.mu.Unlock()
	qr.Release()
}

// abandon gives up a delayed response. Call it only when the connection is closed.
func (qr *QueuedResponse) abandon() {
	qr.queue.mu.Lock()
	defer qr.queue.mu.Unlock()
	qr.markNotDelayed()
}

// markNotDelayed records that the response is no longer delayed. The caller holds mu.
func (qr *QueuedResponse) markNotDelayed() {
	if qr.stopWaiting == nil {
		return
	}
	qr.stopWaiting = nil
	qr.queue.numDelayed--
	if qr.queue.numDelayed == 0 && qr.queue.closed {
		qr.queue.changed.Broadcast()
	}
}

// hurryDelayed asks the owners of all delayed responses to send or drop them soon.
func (q *responseQueue) hurryDelayed() {
	var stops []func()
	q.mu.Lock()
	for _, qr := range q.responses {
		if !qr.released && qr.stopWaiting != nil {
			stops = append(stops, qr.stopWaiting)
		}
	}
	q.mu.Unlock()
	for _, stopWaiting := range stops {
		stopWaiting()
	}
}

// waitDelayed waits until no goroutine works on a delayed response any more. Call it only when the connection is closed.
func (q *responseQueue) waitDelayed() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.numDelayed > 0 {
		q.changed.Wait()
	}
}
