package fetch

// noteEvery is how often, in seconds, all topics of a set are noted as read. An idle consumer names none of them.
const noteEvery = 10

// noteTopics tells the table of clients which topics the client reads. Between the rounds over all topics it notes
// only new ones, so the cost of a fetch does not follow the size of its session.
func (s *set) noteTopics(req *Request) {
	client := req.Client
	if client == nil {
		return
	}
	note := func(t *topic) {
		if !t.denied {
			client.NoteRead(t.name)
		}
	}
	now := client.Now()
	switch {
	case now < s.notedAt || now >= s.notedAt+noteEvery:
		s.notedAt = now
		for _, t := range s.topics {
			note(t)
		}
	case s.notedSerial != s.serial:
		for i := range req.Partitions {
			t := s.topics[s.topicKey(req.Partitions[i].Key)]
			if t != nil && t.serial > s.notedSerial {
				note(t)
			}
		}
	}
	s.notedSerial = s.serial
}
