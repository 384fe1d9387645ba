package fetch

// This file enters fetches into the table of clients, which shows operators who has recently read which topic.

// recordEvery is the interval, in seconds, at which all topics of a set are recorded as read. Recording only the topics that a
// request names would not do: in a session, the requests of an idle consumer name none of its topics.
const recordEvery = 10

// recordedTopics says which topics of a set have been recorded. A set gives its topics rising serial numbers as they are added.
type recordedTopics struct {
	lastSerial uint32 // a topic with a higher serial has not been recorded yet
	allAt      int64  // when all topics were last recorded, in Unix seconds
}

// recordTopics records in the table of clients which topics the client reads. It records all topics of the set once per
// interval. In between it records only new topics, so that the cost of a fetch does not depend on the size of its session.
func (s *partitionSet) recordTopics(req *Request) {
	client := req.Client
	if client == nil {
		return
	}
	record := func(t *topic) {
		if !t.denied {
			client.NoteRead(t.name)
		}
	}
	now := client.Now() // in Unix seconds
	clockWentBack := now < s.recorded.allAt
	switch {
	case clockWentBack || now >= s.recorded.allAt+recordEvery:
		s.recorded.allAt = now
		for _, t := range s.topics {
			record(t)
		}
	case s.recorded.lastSerial != s.lastSerial: // the request has added topics
		for i := range req.Partitions {
			t := s.topics[s.topicKey(req.Partitions[i].Key)]
			if t != nil && t.serial > s.recorded.lastSerial {
				record(t)
			}
		}
	}
	s.recorded.lastSerial = s.lastSerial
}
