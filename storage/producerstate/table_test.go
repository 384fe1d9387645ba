package producerstate

import (
	"math/rand/v2"
	"testing"
)

func TestTableIsLikeAMap(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 2))
	var producers table
	want := map[int64]*Producer{}
	for step := range 5000 {
		id := chance.Int64N(3*recentProducers) * 64 // every fourth id has the same tag
		switch chance.IntN(40) {
		case 0, 1:
			want[id] = &Producer{ID: id}
			producers.put(want[id])
		case 2:
			delete(want, id)
			producers.deleteFunc(func(p *Producer) bool { return p.ID == id })
		}
		if p, known := producers.get(id); p != want[id] || known != (p != nil) || int(producers.size) != len(want) {
			t.Fatalf("step %d: producer %d is %p (known: %v) among %d, want %p among %d", step, id, p, known, producers.size, want[id], len(want))
		}
	}
}
