package schemas

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/gracchus-mq/gracchus/config"
)

const (
	// retryAfter is how long a failure is remembered, so that a registry that is down delays few records.
	retryAfter = 10 * time.Second
	// keepFor is how long a schema is remembered. Ids change their meaning only if somebody replaces the registry.
	keepFor = 10 * time.Minute
	// maxCached limits the total weight of the remembered schemas. The weight of a schema is about the size of its text in bytes,
	// plus entryWeight. Parsed schemas take some ten times as much memory.
	maxCached = 4 << 20
	// entryWeight is added to the weight of each entry, so that remembered failures count too.
	entryWeight = 1 << 10
)

// Registry is a client of a schema registry, with a cache of the schemas. It decodes records, and is safe for concurrent use.
//
// An "outage" is a failure of the registry as a whole. Unlike other failures, it is remembered once for all ids.
type Registry struct {
	client  *client
	loads   singleflight.Group // lets callers that need the same schema share one load
	loading sync.Mutex         // one schema is fetched and parsed at a time
	life    context.Context    // the context of all requests; Close cancels it by calling r.end
	end     context.CancelFunc
	now     func() time.Time

	mu     sync.Mutex
	known  map[schemaKey]*schema
	weight int     // the total weight of known
	down   *schema // holds the error of the last outage; nil if there was none
}

// schemaKey identifies a schema. The id alone is not enough: a registry can have several namespaces, called contexts, each with
// its own ids. The registry finds the context by the subject, such as "orders-value". The subject follows from the Place, which
// is the topic, and whether the data is a key or a value.
type schemaKey struct {
	Place
	id int32
}

// schema is the result of a load: a codec that decodes records, or else the error. It is immutable.
type schema struct {
	format  string
	codec   codec
	err     error
	weight  int
	expires time.Time
}

// New reads the TLS certificates for the registry, but does not connect yet. Without settings it returns a nil *Registry, whose
// exported methods may still be called.
func New(settings *config.SchemaRegistry) (*Registry, error) {
	if settings == nil {
		return nil, nil
	}
	c, err := newClient(settings)
	if err != nil {
		return nil, fmt.Errorf("schema registry: %w", err)
	}
	r := &Registry{client: c, known: map[schemaKey]*schema{}, now: time.Now}
	r.life, r.end = context.WithCancel(context.Background())
	return r, nil
}

// Close ends the requests, and closes the connections.
func (r *Registry) Close() {
	if r != nil {
		r.end()
		r.loading.Lock() // wait for a running load
		defer r.loading.Unlock()
		r.client.close()
	}
}

// schema returns a schema from the cache, or loads it. A failure is in the result's field err. If ctx ends first, the load goes on
// for the next caller.
func (r *Registry) schema(ctx context.Context, key schemaKey) *schema {
	if s := r.cached(key); s != nil {
		return s
	}
	if ctx.Err() == nil {
		name := fmt.Sprint(key.id, " ", key.subject())
		result := r.loads.DoChan(name, func() (any, error) { return r.load(key), nil })
		select {
		case loaded := <-result:
			return loaded.Val.(*schema)
		case <-ctx.Done():
		}
	}
	return &schema{err: fmt.Errorf("the schema registry is slow: it has not sent schema %d yet", key.id)}
}

// cached returns the cached schema, or nil if it must be loaded. During an outage nothing is loaded: cached then returns even an
// expired schema, or else r.down with the outage's error.
func (r *Registry) cached(key schemaKey) *schema {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.now()
	s := r.known[key]
	switch {
	case s != nil && now.Before(s.expires):
		return s
	case r.down == nil || !now.Before(r.down.expires): // there is no recent outage
		return nil
	case s != nil && s.err == nil: // an old schema is better than none
		return s
	}
	return r.down
}

// load fetches and compiles a schema, and caches the result, even a failure.
func (r *Registry) load(key schemaKey) *schema {
	r.loading.Lock()
	defer r.loading.Unlock()
	if s := r.cached(key); s != nil { // an earlier load may have got the schema, or have met an outage
		return s
	}
	s := &schema{weight: entryWeight}
	keep := retryAfter
	sources, err := r.client.fetch(r.life, key.id, key.subject())
	if err == nil {
		keep = keepFor // even if compile fails, because the same text would fail again
		s.format, s.codec, err = compile(sources)
		if err == nil {
			s.weight += sources.size
		}
	}
	switch {
	case err == nil:
	case errors.Is(err, errNotFound):
		s.err = fmt.Errorf("schema %d %w", key.id, errNotFound)
	case errors.As(err, new(outage)):
		s.err = err
	default:
		s.err = fmt.Errorf("schema %d cannot be used: %s", key.id, brief(err.Error()))
	}
	s.expires = r.now().Add(keep)
	return r.remember(key, s)
}

// remember caches the result of a load, and returns the schema to use. After an outage that is the old schema, if there is
// one.
func (r *Registry) remember(key schemaKey, s *schema) *schema {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.known[key]
	if errors.As(s.err, new(outage)) {
		r.down = s
		if old != nil && old.err == nil {
			return old
		}
		return s
	}
	if old != nil {
		r.weight -= old.weight
		delete(r.known, key)
	}
	for other, dropped := range r.known { // drop random entries until s fits
		if r.weight+s.weight <= maxCached {
			break
		}
		r.weight -= dropped.weight
		delete(r.known, other)
	}
	r.known[key] = s
	r.weight += s.weight
	return s
}

// compile parses the texts of a schema and of the schemas that it refers to. format is the name of its format for people.
func compile(s *sources) (format string, c codec, err error) {
	var build func(*sources) (codec, error)
	switch s.kind {
	case "", "AVRO":
		format = "Avro"
		build = newAvro
	case "PROTOBUF":
		format = "Protobuf"
		build = newProtobuf
	case "JSON":
		format = "JSON Schema"
		build = newJSONSchema
	default:
		return "", nil, fmt.Errorf("its type %q is not supported, only AVRO, PROTOBUF and JSON", s.kind)
	}
	c, err = guarded(func() (codec, error) { return build(s) })
	return format, c, err
}
