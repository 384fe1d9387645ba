package lag

import (
	"maps"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// A scrape of the lag metrics needs values that other brokers have, such as the end offsets of their partitions. This file
// gets those values without letting a slow broker hold up the scrape. A key names one value, for example by its partition.
// A key is "late" from the end of a scrape that got no response for it, until a value comes.

// How long a scrape waits for other brokers. The times begin when it has sent its requests.
const (
	// patience is the wait for the next response. It begins again with each one.
	patience = time.Second
	// shortPatience replaces patience if every missing response was also late at an earlier scrape. Thus a broker that does
	// not respond delays only one scrape for long.
	shortPatience = 100 * time.Millisecond
	// maxWait ends the wait although responses keep coming. Prometheus gives a scrape 10 seconds.
	maxWait = 5 * time.Second
	// requestTimeout is the timeout of the requests themselves, which can outlast the scrape.
	requestTimeout = 10 * time.Second
)

// poll asks other brokers for the value of each key at each scrape, and remembers their latest responses. A response that
// comes too late for its scrape is used by the next one. A key keeps its value while scrapes ask for it, however slow a broker is.
// The zero value is ready. It is safe for concurrent use.
type poll[K comparable, V any] struct {
	mu     sync.Mutex
	keys   map[K]*polled[V] // those of the latest scrape
	rounds uint64           // the number of the latest round; each scrape is one round
}

// answer is the latest response for a key.
type answer[V any] struct {
	value V
	at    time.Time // when it came
	stale bool      // it is the response to an earlier scrape
}

// polled is what a poll knows of a key.
type polled[V any] struct {
	value           V
	at              time.Time
	answeredRound   uint64 // the number of the round whose request returned the value; 0 without a value
	wantedRound     uint64 // the latest round with this key
	pendingRequests int    // requests under way
	isLate          bool   // a scrape has ended without a response for the key, and no value has come since
}

// round tracks the requests of one scrape. The poll's mutex guards it.
type round[K comparable, V any] struct {
	number      uint64
	states      []*polled[V]     // one for each key of the scrape, in their order
	open        map[K]openKey[V] // the keys that have no response yet
	openNotLate int              // how many of the open keys were not late when the round began
	progress    chan struct{}    // signalled by each response
}

// openKey is a key whose response a round still awaits.
type openKey[V any] struct {
	*polled[V]
	wasLate bool // the key was late when the round began
}

// ask runs one round for distinct keys, and returns the latest value of each key that has one. The poll forgets all other keys.
// The function send makes the requests. It must not block, and must call respond once for each of its keys, at once or later,
// with ok false after an error.
func (p *poll[K, V]) ask(keys []K, send func(keys []K, respond func(key K, value V, ok bool))) map[K]answer[V] {
	r, asked := p.begin(keys)
	send(asked, func(key K, value V, ok bool) { p.respond(r, key, value, ok) })
	p.wait(r)
	return p.end(r, keys)
}

// begin begins a round. It also returns the keys to ask for. A late key is not asked for again
// while its request is under way, so that the requests for a silent broker do not pile up.
func (p *poll[K, V]) begin(keys []K) (r *round[K, V], asked []K) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rounds++
	r = &round[K, V]{number: p.rounds, open: make(map[K]openKey[V], len(keys)), progress: make(chan struct{}, 1)}
	if p.keys == nil {
		p.keys = map[K]*polled[V]{}
	}
	for _, key := range keys {
		k := p.keys[key]
		if k == nil {
			k = &polled[V]{}
			p.keys[key] = k
		}
		k.wantedRound = r.number
		r.states = append(r.states, k)
		if k.isLate && k.pendingRequests > 0 {
			continue
		}
		k.pendingRequests++
		asked = append(asked, key)
		r.open[key] = openKey[V]{k, k.isLate}
		if !k.isLate {
			r.openNotLate++
		}
	}
	maps.DeleteFunc(p.keys, func(_ K, k *polled[V]) bool { return k.wantedRound != r.number })
	return r, asked
}

// respond records the response to a request of round r. If a later round has already got a value, that newer value stays.
func (p *poll[K, V]) respond(r *round[K, V], key K, value V, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	k := r.open[key]
	delete(r.open, key)
	k.pendingRequests--
	if !k.wasLate {
		r.openNotLate--
	}
	if ok && r.number > k.answeredRound {
		k.value = value
		k.at = time.Now()
		k.answeredRound = r.number
		k.isLate = false
	}
	async.Signal(r.progress)
}

// wait returns when a round has all responses, or when it has waited long enough.
func (p *poll[K, V]) wait(r *round[K, V]) {
	deadline := time.Now().Add(maxWait)
	for {
		p.mu.Lock()
		open := len(r.open)
		limit := patience
		if r.openNotLate == 0 { // only keys that were late before are missing
			limit = shortPatience
		}
		p.mu.Unlock()
		limit = min(limit, time.Until(deadline))
		if open == 0 || limit <= 0 {
			return
		}
		select {
		case <-r.progress:
		case <-time.After(limit):
			return
		}
	}
}

// end marks the keys that are late, and returns the latest value of each key that has one.
func (p *poll[K, V]) end(r *round[K, V], keys []K) map[K]answer[V] {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, k := range r.open {
		// This round has no response for the key. So the key is late, unless a later scrape has got a value meanwhile.
		k.isLate = k.answeredRound < r.number
	}
	answers := make(map[K]answer[V], len(keys))
	for i, k := range r.states {
		if k.answeredRound > 0 {
			answers[keys[i]] = answer[V]{value: k.value, at: k.at, stale: k.answeredRound < r.number}
		}
	}
	return answers
}
