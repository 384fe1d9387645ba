package group

import "testing"

func (r ConsumerHeartbeatRequest) on(connection uint64) ConsumerHeartbeatRequest {
	r.Connection = connection
	return r
}

// After a timeout, librdkafka opens a new connection and sends a heartbeat that says nothing. It must learn
// what the lost response had.
func TestConsumerLearnsLostResponseOnNewConnection(t *testing.T) {
	l := newConsumerLab(t)
	l.expect(joining("x", "a").on(1), "2 [a0 a1 a2 a3]")
	l.expect(joining("y", "a").on(2), "3 []")
	l.expect(beating("x", 2).on(1), "2 [a0 a1]") // lost
	l.expect(beating("x", 2).on(3), "2 [a0 a1]")
	l.expect(beating("x", 2).on(3), "2")
	l.expect(beating("y", 3).on(2), "3")

	l.expect(l.owning("x", 2, "a0 a1").on(3), "3") // lost
	l.expect(beating("x", 2).on(3), "FENCED_MEMBER_EPOCH")
	l.expect(beating("x", 1).on(4), "FENCED_MEMBER_EPOCH")
	l.expect(l.owning("x", 2, "a0 a2").on(4), "FENCED_MEMBER_EPOCH")
	l.expect(beating("x", 2).on(4), "3 [a0 a1]")

	l.expect(beating("y", 3).on(2), "3 [a2 a3]") // lost
	l.failOver()
	l.expect(beating("y", 3).on(2), "3 [a2 a3]")
	l.expect(beating("y", 3).on(2), "3")
}
