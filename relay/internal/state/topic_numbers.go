package state

// The relay's stored operations and its queued records refer to topics by numbers, which begin at 1. A change of the numbering
// is itself stored as an operation (qs.ops), so that the next leader has the same numbers.

// NameNumber returns the number that stands for a topic. It assigns the next free number to a topic that has none.
func (qs *Queues) NameNumber(topic string) int {
	if qs.numbers[topic] == 0 {
		qs.ops.addTopic(topic)
		qs.addName(topic)
	}
	return qs.numbers[topic]
}

func (qs *Queues) addName(topic string) {
	qs.names = append(qs.names, topic)
	qs.numbers[topic] = len(qs.names)
}

func (qs *Queues) topicName(number int) string { return qs.names[number-1] }

// TargetAtFault returns, for a record for the failed topic, the topic that has not taken the record. ok is false if none is at
// fault.
func (qs *Queues) TargetAtFault(rec Queued) (topic string, ok bool) {
	if rec.tag.number() == 0 {
		return "", false
	}
	return qs.topicName(rec.tag.number()), true
}

// ForgetNames frees the numbers of all topics. It does nothing while any record is queued, because that record may use a
// number.
func (qs *Queues) ForgetNames() {
	if qs.records == 0 && len(qs.names) > 0 {
		qs.ops.op(opForgetTopics)
		qs.names = nil
		qs.numbers = map[string]int{}
	}
}
