package producerstate

import "maps"

// recentProducers is how many producers a table finds without its map.
const recentProducers = 8

// table has producers by id. Its zero value is empty.
//
// With many partitions, the map has left the processor's cache before the next append, and a look-up causes several cache
// misses. So the table also keeps its recently used producers in a small array. Most partitions have few active
// producers, so appends seldom need the map.
type table struct {
	byID map[int64]*Producer // nil if empty
	size int32               // len(byID), which can be read without touching the map

	next   uint8                  // the element of recent that is replaced next
	tags   [recentProducers]uint8 // the lowest byte of each id in recent
	recent [recentProducers]*Producer
}

// get looks in recent first, and adds a producer that it finds only in the map. It compares the tags before the ids, because
// reading a producer's id may be a cache miss too.
func (t *table) get(id int64) (p *Producer, known bool) {
	for i, tag := range t.tags {
		if p := t.recent[i]; tag == uint8(id) && p != nil && p.ID == id {
			return p, true
		}
	}
	p, known = t.byID[id]
	if known {
		t.tags[t.next] = uint8(id)
		t.recent[t.next] = p
		t.next = (t.next + 1) % recentProducers
	}
	return p, known
}

func (t *table) put(p *Producer) {
	if t.byID == nil {
		t.byID = map[int64]*Producer{}
	}
	t.byID[p.ID] = p
	t.changed()
}

func (t *table) delete(id int64) {
	delete(t.byID, id)
	t.changed()
}

func (t *table) deleteFunc(del func(*Producer) bool) {
	maps.DeleteFunc(t.byID, func(_ int64, p *Producer) bool { return del(p) })
	t.changed()
}

// changed updates size and clears the recent producers. It is called after each change of the map.
func (t *table) changed() { *t = table{byID: t.byID, size: int32(len(t.byID))} }
