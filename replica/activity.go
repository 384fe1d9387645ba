package replica

// Activity calls yield for each topic with partitions here that clients have used, with the bytes that they
// have sent to it and fetched from it. It returns the number of records that clients have sent to all topics.
func (r *Replicas) Activity(yield func(topic string, in, out int64)) (records int64) {
	type activity struct {
		topic   string
		in, out int64
	}
	var used []activity
	t := &r.shared.topics
	t.mu.Lock()
	records = t.gone[messagesIn]
	for name, of := range t.all {
		records += of.of[messagesIn].Value()
		if in, out := of.of[bytesIn].Value(), of.of[bytesOut].Value(); in > 0 || out > 0 {
			used = append(used, activity{name, in, out})
		}
	}
	t.mu.Unlock()
	for _, a := range used {
		yield(a.topic, a.in, a.out)
	}
	return records
}
