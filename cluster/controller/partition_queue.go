package controller

// partitionQueue holds partitions, each of them once. It returns them topic by topic, because the
// moves of a topic's partitions end with one write. Each operation takes the same time however
// many partitions there are.
type partitionQueue struct {
	topics orderedMap[*topic, *orderedMap[int32, *partition]]
}

func (q *partitionQueue) empty() bool { return q.topics.len() == 0 }

func (q *partitionQueue) put(p *partition) {
	partitions, waiting := q.topics.get(p.topic)
	if !waiting {
		partitions = new(orderedMap[int32, *partition])
		q.topics.put(p.topic, partitions)
	}
	partitions.put(p.Partition, p)
}

func (q *partitionQueue) remove(p *partition) {
	if partitions, waiting := q.topics.get(p.topic); waiting {
		partitions.remove(p.Partition)
		if partitions.len() == 0 {
			q.topics.remove(p.topic)
		}
	}
}

// take removes at most n partitions from the front. It returns them by topic and number.
func (q *partitionQueue) take(n int) []*partition {
	var taken []*partition
	for len(taken) < n {
		topic, partitions, waiting := q.topics.first()
		if !waiting {
			break
		}
		for _, e := range partitions.take(n - len(taken)) {
			taken = append(taken, e.value)
		}
		if partitions.len() == 0 {
			q.topics.remove(topic)
		}
	}
	sortPartitions(taken)
	return taken
}
