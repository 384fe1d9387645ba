package schemas

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// protobufCodec decodes the Protobuf records of one schema to JSON.
type protobufCodec struct {
	messages    protoreflect.MessageDescriptors                   // the top-level messages of the schema's .proto file
	types       map[protoreflect.FullName]protoreflect.Descriptor // all messages and enums, including the imported ones
	isSynthetic map[protoreflect.FullName]bool                    // the messages that the parser has generated for maps and groups
	isBuiltIn   map[string]bool                                   // by the path of a file
	longestName int                                               // the bytes of the longest name of a field or an enum's value
}

// decode returns the JSON of a record. After a flaw, which is an error that does not stop the decoding, it returns the JSON and the error.
func (c *protobufCodec) decode(payload []byte) ([]byte, error) {
	d, payload, err := c.messageOf(payload)
	if err != nil {
		return nil, err
	}
	r := &protoRecord{protobufCodec: c}
	const depth = 0
	payload, err = r.prepare(make([]byte, 0, len(payload)), d, payload, depth)
	if err != nil {
		return nil, err
	}
	m := dynamicpb.NewMessage(d)
	if err := (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(payload, m); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w", d.FullName(), err)
	}
	options := protojson.MarshalOptions{AllowPartial: true, EmitDefaultValues: true, Resolver: anyResolver{record: r}}
	text, err := options.Marshal(messageView{m, r})
	if err != nil {
		return nil, err
	}
	if len(text) > maxJSONBytes {
		return nil, errJSONTooLarge
	}
	text, err = jsonCodec{}.decode(text) // protojson adds spaces that differ from build to build
	if err != nil {
		return nil, err
	}
	return text, r.flaw
}

// wellKnown returns the name of a type that Google's built-in files define, such as "Timestamp", and else "". A schema can give such
// a name to any type, and protojson would recurse without end at a StringValue that wraps itself.
func (c *protobufCodec) wellKnown(d protoreflect.MessageDescriptor) protoreflect.Name {
	if d.FullName().Parent() == googlePackage && c.isBuiltIn[d.ParentFile().Path()] {
		return d.Name()
	}
	return ""
}

// typeAt returns the message that the address in an Any names, or nil.
func (c *protobufCodec) typeAt(address string) protoreflect.MessageDescriptor {
	name := address[strings.LastIndexByte(address, '/')+1:]
	d, _ := c.types[protoreflect.FullName(name)].(protoreflect.MessageDescriptor)
	return d
}

// protoRecord is the state while one record is decoded.
type protoRecord struct {
	*protobufCodec
	values int   // those that the JSON will have; other costly work counts too, at a rough rate
	flaw   error // the first error that does not stop the decoding, such as an unknown field
}

func (r *protoRecord) addFlaw(format string, args ...any) {
	if r.flaw == nil {
		r.flaw = fmt.Errorf(format, args...)
	}
}

// count adds n values, and fails at the limits. protojson cannot be stopped, so its output is estimated: each value may print a name.
func (r *protoRecord) count(n int) error {
	r.values += n
	switch {
	case r.values > maxValues:
		return errValues
	case r.values > maxJSONBytes/max(r.longestName, 1):
		return tooLarge("the names in its JSON could have more than 8 MiB")
	}
	return nil
}
