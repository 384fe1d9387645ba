package protocol

import "math"

// This file has the functions with which shapes are written down. shape_table.go explains the notation.

// kind is the wire type of a field.
type kind uint8

const (
	kindFixed    kind = iota // width bytes
	kindString               // i16 length; flexible: varint length + 1
	kindBytes                // i32 length; flexible: varint length + 1
	kindArray                // array of numbers or strings; i32 count; flexible: varint count + 1
	kindList                 // array of structures
	kindGroup                // one structure
	kindOptional             // i8 that is −1 for null; else one structure follows
)

// shape describes one field.
type shape struct {
	kind     kind
	width    uint8   // the size of a kindFixed field in bytes
	from, to int16   // the first and the last version that has the field
	tag      int16   // the number of a tagged field, −1 for an ordinary one
	parts    []shape // the element of an array, or the fields of a structure
}

// bodyShape describes the body of a request or response, which follows the header.
type bodyShape struct {
	last   int16 // the highest version that the shape covers
	fields []shape
}

// request and response describe a body. last is its highest version, and the fields are in their
// order on the wire.
func request(last int16, fields ...shape) bodyShape  { return bodyShape{last, fields} }
func response(last int16, fields ...shape) bodyShape { return bodyShape{last, fields} }

// newField returns an ordinary field that exists in all versions. The name documents the field in
// the source. The check does not need it, so it is not kept in memory.
func newField(k kind, name string, width uint8, parts []shape) shape {
	return shape{kind: k, width: width, to: math.MaxInt16, tag: -1, parts: parts}
}

// These functions describe a field of a simple type. i8 also serves for a bool, and i64 for a
// float64. A string or bytes may be null.

func i8(name string) shape   { return newField(kindFixed, name, 1, nil) }
func i16(name string) shape  { return newField(kindFixed, name, 2, nil) }
func i32(name string) shape  { return newField(kindFixed, name, 4, nil) }
func i64(name string) shape  { return newField(kindFixed, name, 8, nil) }
func uuid(name string) shape { return newField(kindFixed, name, 16, nil) }
func str(name string) shape  { return newField(kindString, name, 0, nil) }
func blob(name string) shape { return newField(kindBytes, name, 0, nil) }

// array describes an array of a simple type, such as array("Replicas", i32).
func array(name string, element func(name string) shape) shape {
	return newField(kindArray, name, 0, []shape{element("")})
}

// list describes an array of structures with the given fields.
func list(name string, fields ...shape) shape { return newField(kindList, name, 0, fields) }

// group describes one structure.
func group(name string, fields ...shape) shape { return newField(kindGroup, name, 0, fields) }

// optional describes one structure that may be null.
func optional(name string, fields ...shape) shape { return newField(kindOptional, name, 0, fields) }

// since sets the first version that has the field.
func (s shape) since(version int16) shape {
	s.from = version
	return s
}

// until sets the last version that has the field.
func (s shape) until(version int16) shape {
	s.to = version
	return s
}

// tagged makes the field a tagged field with the given tag, from the version since on.
func (s shape) tagged(tag, since int16) shape {
	s.tag = tag
	s.from = since
	return s
}

func (s *shape) in(version int16) bool { return s.from <= version && version <= s.to }

func (s *shape) isTagged() bool { return s.tag >= 0 }
