package fetch

// The broker keeps a table of its clients, which shows operators who has recently read which topic. This file enters fetches
// into that table.

// recordEvery is the interval, in seconds, at which all topics of a set are recorded as read. Recording only the topics that a
// request names would not do: in a session, the requests of an idle consumer name none of its topics.
const recordEvery = 10

// recordTopics records in the table of clients which topics the client reads. It records all topics of the set once per
// interval. In between it records only new topics, so that the cost of a fetch does not depend on the size of its session.
func (s *partitionSet) recordTopics(req *Request) {
	client := req.Client // the connection's entry in the table, or nil
	if client == nil {
		return
	}
	record := func(t *topic) {
		if !t.denied { // the client is allowed to read it
			client.NoteRead(t.name)
		}
	}
	now := client.Now() // in Unix seconds
	clockWentBack := now < s.recordedAt
	// A set numbers its topics as they are added. s.serial is the newest number, and s.recordedSerial was the newest one at the
	// previous call. A topic with a higher serial than that is new.
	switch {
	case clockWentBack || now >= s.recordedAt+recordEvery:
		s.recordedAt = now
		for _, t := range s.topics {
			record(t)
		}
	case s.recordedSerial != s.serial: // the request has added topics
		for i := range req.Partitions {
			t := s.topics[s.topicKey(req.Partitions[i].Key)]
			if t != nil && t.serial > s.recordedSerial {
				record(t)
			}
		}
	}
	s.recordedSerial = s.serial
}
