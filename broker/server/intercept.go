package server

// Interceptor holds a response back or loses it, to cause a fault for a test. The server calls it in a goroutine of its own when the
// response is ready. Meanwhile the response keeps its place in the connection's queue, so later ones wait behind it.
//
// errorCode is the response's first error code, or 0. If the result is true, the server sends the earlier responses, and then closes
// the connection. The function must return soon after the connection has ended.
type Interceptor func(errorCode int16) (lose bool)

// Intercept sets the Interceptor of the response that the handler passes to Respond. An encoded response has a field for that.
func (r *Request) Intercept(i Interceptor) { r.interceptor = i }

// intercept calls the interceptor of a response, and releases the response afterwards. It returns false if the connection is closed.
func (q *responseQueue) intercept(qr *QueuedResponse) (started bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	response := qr.response
	interceptor := response.Interceptor
	response.Interceptor = nil
	q.spawn(func() {
		response.isLost = interceptor(response.ErrorCode)
		qr.Release()
	})
	return true
}

// writeUntilLost sends responses in order. It returns errClosed at the first one that is lost.
func (s *sender) writeUntilLost(responses []*Response) error {
	for i, response := range responses {
		if !response.isLost {
			continue
		}
		if err := s.writeAll(responses[:i]); err != nil {
			return err
		}
		return errClosed
	}
	return s.writeAll(responses)
}
