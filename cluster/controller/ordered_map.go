package controller

// orderedMap is a map that returns its entries in the order in which their keys were
// inserted. A new value for an existing key replaces the old value and keeps its position.
// The controller queues updates for brokers in it, so that several updates of one partition become one.
type orderedMap[K comparable, V any] struct {
	// order is cleaned lazily. It may have keys that were removed from items, and these are skipped. It may also have a key
	// twice, after the key was inserted again. The first occurrence then counts.
	order []K
	items map[K]V
}

func (m *orderedMap[K, V]) len() int { return len(m.items) }

func (m *orderedMap[K, V]) get(k K) (V, bool) {
	v, ok := m.items[k]
	return v, ok
}

func (m *orderedMap[K, V]) put(k K, v V) {
	if m.items == nil {
		m.items = map[K]V{}
	}
	if _, present := m.items[k]; !present {
		mostlyObsolete := len(m.order) > 2*len(m.items)+minOrder
		if mostlyObsolete {
			m.compact()
		}
		m.order = append(m.order, k)
	}
	m.items[k] = v
}

// minOrder keeps put from compacting a short slice of keys, which is not worth the time.
const minOrder = 32

// compact drops the keys from order that are no longer in items, or that occur twice.
func (m *orderedMap[K, V]) compact() {
	kept := make([]K, 0, len(m.items)+1)
	seen := make(map[K]bool, len(m.items))
	for _, k := range m.order {
		if _, present := m.items[k]; present && !seen[k] {
			seen[k] = true
			kept = append(kept, k)
		}
	}
	m.order = kept
}

func (m *orderedMap[K, V]) remove(k K) {
	delete(m.items, k)
	if len(m.items) == 0 {
		*m = orderedMap[K, V]{} // an empty map would keep its memory
	}
}

// putFront undoes the method take: it puts the taken entries back at the front. If a key was inserted again in the meantime,
// the function merge combines the old and the new value.
func (m *orderedMap[K, V]) putFront(entries []entry[K, V], merge func(older, newer V) V) {
	if m.items == nil {
		m.items = map[K]V{}
	}
	order := make([]K, 0, len(entries)+len(m.order))
	for _, e := range entries {
		order = append(order, e.key)
		v := e.value
		if newer, present := m.items[e.key]; present {
			v = merge(v, newer)
		}
		m.items[e.key] = v
	}
	m.order = append(order, m.order...)
}

// first returns the entry at the front. It drops the removed keys before that entry, so its key is then order[0].
func (m *orderedMap[K, V]) first() (k K, v V, ok bool) {
	for len(m.items) > 0 {
		if v, ok = m.items[m.order[0]]; ok {
			return m.order[0], v, true
		}
		m.order = m.order[1:]
	}
	return k, v, false
}

type entry[K comparable, V any] struct {
	key   K
	value V
}

// take removes and returns at most n entries from the front.
func (m *orderedMap[K, V]) take(n int) []entry[K, V] {
	n = min(n, len(m.items))
	if n == 0 {
		return nil
	}
	taken := make([]entry[K, V], 0, n)
	for len(taken) < n {
		k, v, _ := m.first()
		m.order = m.order[1:]
		taken = append(taken, entry[K, V]{k, v})
		m.remove(k)
	}
	return taken
}

// topicQueue is a queue with at most one value for each partition. The values are grouped by topic: take returns all values of
// the first topic before any of the second. T identifies a topic.
// Each operation takes the same time however many partitions there are.
type topicQueue[T comparable, V any] struct {
	topics orderedMap[T, *orderedMap[int32, V]]
}

// len returns the number of topics.
func (q *topicQueue[T, V]) len() int { return q.topics.len() }

func (q *topicQueue[T, V]) set(topic T, partition int32, v V) {
	partitions, present := q.topics.get(topic)
	if !present {
		partitions = new(orderedMap[int32, V])
		q.topics.put(topic, partitions)
	}
	partitions.put(partition, v)
}

func (q *topicQueue[T, V]) delete(topic T, partition int32) {
	if partitions, present := q.topics.get(topic); present {
		partitions.remove(partition)
		if partitions.len() == 0 {
			q.topics.remove(topic)
		}
	}
}

func (q *topicQueue[T, V]) take(n int) (taken []V) {
	for len(taken) < n && q.len() > 0 {
		topic, partitions, _ := q.topics.first()
		for _, e := range partitions.take(n - len(taken)) {
			taken = append(taken, e.value)
		}
		if partitions.len() == 0 {
			q.topics.remove(topic)
		}
	}
	return taken
}
