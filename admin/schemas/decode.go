// Package schemas turns Avro, Protobuf and JSON Schema records in Confluent's framing into JSON, with the schemas
// of a registry. In that framing, a key or value begins with a zero byte and the 4-byte id of its schema. The package serves
// people who browse records. So Decode returns no error for a record that it cannot decode, but a result that says why.
//
// Schemas and records are untrusted, and the package runs inside the broker. A few bytes of input can make a library allocate
// gigabytes, and Go cannot stop a goroutine. So Avro and Protobuf count the values of a record before they call their library,
// and refuse what exceeds a limit.
//
// Registries accept schemas that break rules of their format. So a library gets only those parts of a schema that reading needs.
//
// The libraries were chosen for doing little at init time, because that delays the start of every broker, even one that decodes nothing.
package schemas

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
)

// The limits of one record.
const (
	maxRecord    = 4 << 20 // bytes before decoding
	maxJSONBytes = 8 << 20 // bytes after decoding
	maxValues    = 100_000
	maxDepth     = 100 // levels of nesting
)

var (
	errValues       = tooLarge("it has more than 100,000 values")
	errDepth        = tooLarge("it is nested more than 100 levels deep")
	errJSONTooLarge = tooLarge("its JSON has more than 8 MiB")
)

// tooLarge is the error of a record that exceeds a limit. The record may still be valid for its schema.
type tooLarge string

func (e tooLarge) Error() string { return string(e) }

// schemaFault is an error of a schema that only shows with some records.
type schemaFault struct{ error }

// ErrNoRegistry is the error of all records if there is no registry.
var ErrNoRegistry = errors.New("no schema registry is configured")

// Place says where a key or a value comes from. The id alone may not identify a schema, because a registry can have several
// namespaces, called contexts. So a request for a schema also has a subject, such as "orders-value", which is derived from the
// place. The registry finds the context by that subject.
type Place struct {
	Topic string
	IsKey bool
}

// subject returns the subject that Confluent's serializers use by default, or "" without a topic.
func (p Place) subject() string {
	switch {
	case p.Topic == "":
		return ""
	case p.IsKey:
		return p.Topic + "-key"
	}
	return p.Topic + "-value"
}

// Decoded is a key or a value that names a schema.
type Decoded struct {
	ID     int32
	Format string // Avro, Protobuf or JSON Schema; "" if the schema is unknown
	// JSON is on one line. It is nil if the record cannot be read. A record can be readable and not fit its schema.
	JSON []byte
	Err  error // why JSON is nil, how the record differs from its schema, or what the schema lacks
}

// codec decodes the bytes after the schema id. It can return both JSON and an error. It is safe for concurrent use.
type codec interface {
	decode(payload []byte) ([]byte, error)
}

const frameSize = 5 // a zero, and the id

// Decode returns nil if the content is not in Confluent's framing. The context only limits the wait for a schema
// that is not known yet. r may be nil: then the result has the id and ErrNoRegistry.
func (r *Registry) Decode(ctx context.Context, from Place, content []byte) *Decoded {
	if len(content) < frameSize || content[0] != 0 {
		return nil
	}
	d := &Decoded{ID: int32(binary.BigEndian.Uint32(content[1:]))}
	if d.ID <= 0 { // the ids of schemas are positive
		return nil
	}
	if r == nil {
		d.Err = ErrNoRegistry
	} else {
		r.decode(ctx, from, d, content[frameSize:])
	}
	// Do not mistake a number for a framed record. Kafka's LongSerializer writes 8 bytes that mostly begin with a zero, and a
	// time in milliseconds then looks like an id above 65,535. So 8 bytes that cannot be decoded count as not framed, if their id is
	// that high or is unknown to the registry.
	unlikelyID := d.ID > 0xffff || errors.Is(d.Err, errNotFound)
	if len(content) == 8 && d.JSON == nil && unlikelyID {
		return nil
	}
	return d
}

// decode fetches the schema d.ID, decodes the bytes after the frame, and stores the JSON or the error in d.
func (r *Registry) decode(ctx context.Context, from Place, d *Decoded, payload []byte) {
	s := r.schema(ctx, schemaKey{from, d.ID})
	d.Format = s.format
	d.Err = s.err
	if d.Err != nil {
		return
	}
	var err error
	if len(payload) > maxRecord {
		err = tooLarge("it has more than 4 MiB")
	} else {
		d.JSON, err = guarded(func() ([]byte, error) { return s.codec.decode(payload) })
	}
	var limit tooLarge
	switch {
	case err == nil:
	case errors.As(err, new(schemaFault)):
		d.Err = fmt.Errorf("schema %d is faulty: %s", d.ID, brief(err.Error()))
	case errors.As(err, new(crash)):
		d.Err = fmt.Errorf("the decoder has failed with schema %d: %s", d.ID, brief(err.Error()))
	case errors.As(err, &limit):
		d.Err = fmt.Errorf("the record is too large to decode: %w", limit)
	default:
		d.Err = fmt.Errorf("the record does not fit schema %d: %s", d.ID, brief(err.Error()))
	}
}

// crash is a panic. Nobody knows whether the schema or the record has caused it.
type crash struct{ error }

// guarded turns a panic into an error. Libraries can panic at schemas that they do not expect.
func guarded[T any](f func() (T, error)) (result T, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = crash{fmt.Errorf("%v", p)}
		}
	}()
	return f()
}

// brief returns a message as one short line. Messages of libraries and registries can be very long, because they quote their input.
func brief(message string) string {
	const half = 150
	if len(message) > 2*half {
		message = message[:half] + " … " + message[len(message)-half:]
	}
	return strings.Join(strings.Fields(strings.ToValidUTF8(message, "")), " ")
}
