package schemas

import (
	"cmp"
	"math"
	"slices"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// The options that say how to read a record. The parser leaves them uninterpreted.
const (
	presenceOption = "field_presence"
	mapEntryOption = "map_entry"
)

// plainCopier copies from a file only what reading needs, so that the library does not apply protoc's rules to the rest: options,
// defaults, reserved fields, extensions and services.
type plainCopier struct {
	*protobufCodec
	path   string
	isText bool // the file was parsed from .proto text, and did not come as a binary descriptor
}

// file returns the copy of a file without its imports. proto3 becomes an edition, which has fewer rules.
func (c plainCopier) file(d *descriptorpb.FileDescriptorProto) (_ *descriptorpb.FileDescriptorProto, err error) {
	plain := &descriptorpb.FileDescriptorProto{Name: &c.path, Package: d.Package}
	if d.GetSyntax() == "proto3" || d.GetSyntax() == "editions" {
		features := presenceIn(d.GetOptions().GetFeatures(), d.GetOptions().GetUninterpretedOption())
		if d.GetSyntax() == "proto3" {
			features = presence(descriptorpb.FeatureSet_IMPLICIT)
		}
		plain.Syntax = new("editions")
		plain.Edition = descriptorpb.Edition_EDITION_2023.Enum()
		plain.Options = &descriptorpb.FileOptions{Features: features}
	}
	scope := protoreflect.FullName(d.GetPackage())
	plain.MessageType, err = c.copyTypes(scope, d.MessageType, d.EnumType)
	if err != nil {
		return nil, err
	}
	c.noteGroups(scope, d.Extension)
	return plain, nil
}

// copyTypes links the enums of a package or a message, and returns the copies of its messages.
func (c plainCopier) copyTypes(
	scope protoreflect.FullName, messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto,
) (copies []*descriptorpb.DescriptorProto, err error) {
	if len(scope) > maxName {
		return nil, errLongName
	}
	for _, e := range enums {
		if err := c.linkEnum(scope, e); err != nil {
			return nil, err
		}
	}
	for _, m := range messages {
		name := scope.Append(protoreflect.Name(m.GetName()))
		plain := c.message(name, m)
		plain.NestedType, err = c.copyTypes(name, m.NestedType, m.EnumType)
		if err != nil {
			return nil, err
		}
		copies = append(copies, plain)
	}
	return copies, nil
}

// linkEnum links an enum as a file of its own. In one file, the library would mistake a value for a type of the same name, and refuse
// two enums that both have an UNKNOWN.
func (c plainCopier) linkEnum(scope protoreflect.FullName, e *descriptorpb.EnumDescriptorProto) error {
	plain := &descriptorpb.EnumDescriptorProto{Name: e.Name}
	isCopied := map[int32]bool{}
	for _, v := range e.Value {
		if !isCopied[v.GetNumber()] { // of several names for a number, the first is shown
			plain.Value = append(plain.Value, &descriptorpb.EnumValueDescriptorProto{Name: v.Name, Number: v.Number})
		}
		isCopied[v.GetNumber()] = true
		c.longestName = max(c.longestName, len(v.GetName()))
	}
	if len(e.Value) == 0 { // the library refuses an empty enum
		plain.Value = append(plain.Value, &descriptorpb.EnumValueDescriptorProto{Name: new("_"), Number: new(int32(math.MinInt32))})
	}
	alone := &descriptorpb.FileDescriptorProto{Name: &c.path, Package: new(string(scope))}
	alone.EnumType = append(alone.EnumType, plain)
	file, err := protodesc.NewFile(alone, nil)
	if err != nil {
		return err
	}
	linked := file.Enums().Get(0)
	c.types[linked.FullName()] = openEnum{linked}
	return nil
}

// openEnum is an enum of proto2, with its few rules, that a field of any syntax may use.
type openEnum struct{ protoreflect.EnumDescriptor }

func (openEnum) IsClosed() bool { return false }

// message copies a message without its nested types. The library would mistake a field or a oneof for a type of the same name, as in
// "City City = 1". So their names get an underscore, except those that the library itself looks for.
func (c plainCopier) message(name protoreflect.FullName, m *descriptorpb.DescriptorProto) *descriptorpb.DescriptorProto {
	plain := &descriptorpb.DescriptorProto{Name: m.Name, ExtensionRange: m.ExtensionRange}
	suffix := "_"
	if m.GetOptions().GetMapEntry() || optionValue(m.GetOptions().GetUninterpretedOption(), mapEntryOption) == "true" {
		plain.Options = &descriptorpb.MessageOptions{MapEntry: new(true)}
		c.isSynthetic[name] = c.isText && m.GetOptions().GetMapEntry() // an option in the text is uninterpreted
	}
	if plain.Options.GetMapEntry() || name == googlePackage+".Value" {
		suffix = ""
	}
	c.noteGroups(name, slices.Concat(m.Field, m.Extension))
	oneofs := map[int32]*int32{} // the new indexes by the old ones, because an empty oneof is not copied
	for _, f := range m.Field {
		field := plainField(f, suffix)
		if old := f.GetOneofIndex(); f.OneofIndex != nil && uint(old) < uint(len(m.OneofDecl)) {
			if oneofs[old] == nil {
				oneofs[old] = new(int32(len(plain.OneofDecl)))
				plain.OneofDecl = append(plain.OneofDecl, &descriptorpb.OneofDescriptorProto{Name: new(m.OneofDecl[old].GetName() + suffix)})
			}
			field.OneofIndex = oneofs[old]
		}
		plain.Field = append(plain.Field, field)
		c.longestName = max(c.longestName, len(f.GetName()))
	}
	return plain
}

// noteGroups finds the messages that the parser has generated for groups. Only their fields show that.
func (c plainCopier) noteGroups(scope protoreflect.FullName, fields []*descriptorpb.FieldDescriptorProto) {
	for _, f := range fields {
		if c.isText && f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP {
			c.isSynthetic[scope.Append(protoreflect.Name(f.GetTypeName()))] = true
		}
	}
}

// plainField copies a field, except for its oneof. Its real name becomes its name in JSON.
func plainField(f *descriptorpb.FieldDescriptorProto, suffix string) *descriptorpb.FieldDescriptorProto {
	plain := &descriptorpb.FieldDescriptorProto{Name: new(f.GetName() + suffix), JsonName: f.Name, Number: f.Number, Label: f.Label}
	if f.GetTypeName() == "" {
		plain.Type = f.Type
	} else {
		plain.TypeName = f.TypeName // the library finds out whether it is a message or an enum, and so no field is a group
	}
	features := presenceIn(f.GetOptions().GetFeatures(), f.GetOptions().GetUninterpretedOption())
	if f.GetProto3Optional() || f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REQUIRED {
		features = presence(descriptorpb.FeatureSet_EXPLICIT)
	}
	if features != nil {
		plain.Options = &descriptorpb.FieldOptions{Features: features}
	}
	return plain
}

// presenceIn returns only the feature field_presence, or nil. A binary descriptor has it in features, and a text in options.
func presenceIn(features *descriptorpb.FeatureSet, options []*descriptorpb.UninterpretedOption) *descriptorpb.FeatureSet {
	inText := descriptorpb.FeatureSet_FieldPresence_value[optionValue(options, presenceOption)]
	value := cmp.Or(features.GetFieldPresence(), descriptorpb.FeatureSet_FieldPresence(inText))
	if value == descriptorpb.FeatureSet_FIELD_PRESENCE_UNKNOWN {
		return nil
	}
	return presence(value)
}

func presence(value descriptorpb.FeatureSet_FieldPresence) *descriptorpb.FeatureSet {
	return &descriptorpb.FeatureSet{FieldPresence: &value}
}

func optionValue(options []*descriptorpb.UninterpretedOption, name string) string {
	for _, o := range options {
		if len(o.Name) == 1 && o.Name[0].GetNamePart() == name {
			return o.GetIdentifierValue()
		}
	}
	return ""
}
