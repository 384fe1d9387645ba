package schemas

import (
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// protobufCodec decodes the Protobuf records of one schema to JSON.
type protobufCodec struct {
	messages protoreflect.MessageDescriptors                   // the top-level messages of the schema's .proto file
	types    map[protoreflect.FullName]protoreflect.Descriptor // all types, including the imported ones
	files    map[string]*protoFile                             // by path
}

// traits returns facts about a message type that its descriptor lacks. The descriptors were simplified when the schema was
// loaded: for example, a map became a list of entries, and only its traits still say so.
func (c *protobufCodec) traits(d protoreflect.MessageDescriptor) *traits {
	return c.files[d.ParentFile().Path()].traits[d.FullName()]
}

// decode returns the JSON of a record. payload begins after the schema id. A "flaw" is an error that does not stop the decoding,
// such as an unknown field. After a flaw, decode returns both the JSON and the error.
func (c *protobufCodec) decode(payload []byte) ([]byte, error) {
	message, payload, err := c.messageOf(payload)
	if err != nil {
		return nil, err
	}
	r := protoRecord{protobufCodec: c, valuesLeft: maxValues}
	const depth = 0 // the outermost message
	value, _, err := r.decodeMessage(message, payload, depth)
	if err != nil {
		return nil, err
	}
	text, err := marshal(value)
	if err != nil {
		return text, err
	}
	return text, r.flaw
}

// protoRecord is the state while one record is decoded.
type protoRecord struct {
	*protobufCodec
	// valuesLeft is the record's budget, because a record or a schema can be hostile. Each value costs 1. Other costly work is
	// charged at a rough rate.
	valuesLeft int
	flaw       error // the first error that does not stop the decoding
}

func (r *protoRecord) addFlaw(format string, args ...any) {
	if r.flaw == nil {
		r.flaw = fmt.Errorf(format, args...)
	}
}

// decodeMessage decodes the bytes of a message of type d, and returns its JSON value. hasOwnForm is true for a well-known type with
// a JSON form of its own, such as a Timestamp. That matters only for a message inside an Any (see unpack).
func (r *protoRecord) decodeMessage(d protoreflect.MessageDescriptor, b []byte, depth int) (value any, hasOwnForm bool, err error) {
	b, err = r.prepare(make([]byte, 0, len(b)), d, b, depth) // checks the budget before the library allocates memory
	if err != nil {
		return nil, false, err
	}
	m := dynamicpb.NewMessage(d)
	if err := (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(b, m); err != nil {
		return nil, false, fmt.Errorf("%s is damaged: %w", d.FullName(), err)
	}
	return r.convertMessage(m, depth)
}
