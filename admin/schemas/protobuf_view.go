package schemas

import (
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// messageView is what protojson sees of a message. protojson has no hooks, and chooses the form of a message by the name of its type.
// The view changes that type in two cases:
//   - Confluent's Decimal looks like a StringValue, and is printed as a string.
//   - A well-known type looks like an ordinary one if protojson would refuse the whole record for it, such as an Any of an unknown
//     type, or a Timestamp after the year 9999. Its fields are printed.
type messageView struct {
	protoreflect.Message
	record *protoRecord
}

func (v messageView) ProtoReflect() protoreflect.Message { return v }

func (v messageView) Descriptor() protoreflect.MessageDescriptor {
	d := v.standIn().Descriptor()
	if d == v.Message.Descriptor() && d.FullName().Parent() == googlePackage && !v.hasOwnForm() {
		return ordinaryType{d}
	}
	return d
}

func (v messageView) Get(f protoreflect.FieldDescriptor) protoreflect.Value {
	if f.Kind() == protoreflect.EnumKind && !f.IsList() && !v.Has(f) {
		return protoreflect.ValueOfEnum(0) // the library would take the first value, which need not be 0 in a registry
	}
	return v.record.view(v.standIn().Get(f))
}

func (v messageView) Range(yield func(protoreflect.FieldDescriptor, protoreflect.Value) bool) {
	d := v.Message.Descriptor()
	for i := range d.RequiredNumbers().Len() {
		if f := d.Fields().ByNumber(d.RequiredNumbers().Get(i)); !v.Has(f) {
			v.record.addFlaw("it lacks the required field %s.%s", d.FullName(), f.JSONName())
		}
	}
	v.Message.Range(func(f protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		return yield(f, v.record.view(value))
	})
}

// standIn returns the message that is printed, which is usually the message itself.
func (v messageView) standIn() protoreflect.Message {
	switch v.Message.Descriptor().FullName() {
	case "confluent.type.Decimal":
		unscaled, isBytes := v.field("value").([]byte)
		scale, isNumber := v.field("scale").(int32)
		if isBytes && isNumber {
			return wrapperspb.String(decimal(unscaled, int(scale))).ProtoReflect()
		}
	case "google.protobuf.Value":
		if number, _ := v.field("number_value").(float64); number != 0 { // a Value cannot print NaN and the infinities
			return wrapperspb.Double(number).ProtoReflect()
		}
	}
	return v.Message
}

// field returns the value of a field, or nil if the type has no such field.
func (v messageView) field(name string) any {
	f := v.Message.Descriptor().Fields().ByJSONName(name)
	if f == nil {
		return nil
	}
	return v.Message.Get(f).Interface()
}

// hasOwnForm reports whether protojson can print the message as a well-known type.
func (v messageView) hasOwnForm() bool {
	d := v.Message.Descriptor()
	switch v.record.wellKnown(d) {
	case "":
		return false
	case "Any":
		return v.record.typeAt(v.field("type_url").(string)) != nil
	case "Value":
		return v.WhichOneof(d.Oneofs().Get(0)) != nil
	case "Timestamp", "Duration", "FieldMask":
		_, err := protojson.Marshal(v.Interface())
		return err == nil
	}
	return true
}

type ordinaryType struct{ protoreflect.MessageDescriptor }

func (ordinaryType) FullName() protoreflect.FullName { return "" }

// view makes protojson see all messages in a value as a messageView.
func (r *protoRecord) view(value protoreflect.Value) protoreflect.Value {
	switch v := value.Interface().(type) {
	case protoreflect.Message:
		return protoreflect.ValueOfMessage(messageView{v, r})
	case protoreflect.List:
		return protoreflect.ValueOfList(listView{v, r})
	case protoreflect.Map:
		return protoreflect.ValueOfMap(mapView{v, r})
	}
	return value
}

type listView struct {
	protoreflect.List
	record *protoRecord
}

func (v listView) Get(i int) protoreflect.Value { return v.record.view(v.List.Get(i)) }

type mapView struct {
	protoreflect.Map
	record *protoRecord
}

func (v mapView) Range(yield func(protoreflect.MapKey, protoreflect.Value) bool) {
	v.Map.Range(func(key protoreflect.MapKey, value protoreflect.Value) bool { return yield(key, v.record.view(value)) })
}

// anyResolver gives protojson the type in an Any.
type anyResolver struct {
	*protoregistry.Types // nil, which finds no extensions
	record               *protoRecord
}

func (a anyResolver) FindMessageByURL(address string) (protoreflect.MessageType, error) {
	return packedType{messageView{dynamicpb.NewMessage(a.record.typeAt(address)), a.record}}, nil // hasOwnForm has found the type
}

// packedType is the type of one message in an Any. It is that message too, because the view of a type depends on the values.
type packedType struct{ messageView }

func (t packedType) New() protoreflect.Message  { return t.messageView }
func (t packedType) Zero() protoreflect.Message { return t.Type().Zero() }
