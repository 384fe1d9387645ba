package console

import (
	"slices"
	"sync"
	"time"
)

const recentTime = 15 * time.Minute // how long a value is kept

// recent keeps values from one HTTP request for a later one, by id. For example, it keeps the preview of an action until the
// user confirms it. Only the login session that has added a value gets it. It is safe for concurrent use.
type recent[T any] struct {
	limit int // the most values; when it is reached, add drops the oldest

	mu      sync.Mutex
	entries []recentEntry[T] // the oldest first
}

type recentEntry[T any] struct {
	id, session string
	added       time.Time
	value       T
}

// add stores a value and returns it. If the session already has a value with this id, add stores nothing, and returns that value.
func (r *recent[T]) add(id string, s *session, value T) (kept T, isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if old, found := r.find(id, s); found {
		return old, false
	}
	if len(r.entries) >= r.limit {
		r.entries = slices.Delete(r.entries, 0, 1)
	}
	r.entries = append(r.entries, recentEntry[T]{id: id, session: s.id, added: time.Now(), value: value})
	return value, true
}

func (r *recent[T]) get(id string, s *session) (value T, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.find(id, s)
}

// remove removes a value, and reports whether it was there.
func (r *recent[T]) remove(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := len(r.entries)
	r.entries = slices.DeleteFunc(r.entries, func(e recentEntry[T]) bool { return e.id == id })
	return len(r.entries) < before
}

// find returns the value with an id, if it belongs to the session. It also drops the expired values. The caller holds mu.
func (r *recent[T]) find(id string, s *session) (value T, found bool) {
	r.entries = slices.DeleteFunc(r.entries, func(e recentEntry[T]) bool { return time.Since(e.added) > recentTime })
	for _, e := range r.entries {
		if e.id == id && e.session == s.id {
			return e.value, true
		}
	}
	return value, false
}
