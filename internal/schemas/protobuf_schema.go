package schemas

import (
	"cmp"
	"fmt"
	"maps"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// protoType has what reading needs to know about a message or an enum. Package protodesc would describe them too, but
// it enforces all rules of protoc, and registries do not.
type protoType struct {
	name string // with the package
	file *protoFile

	isEnum     bool
	symbols    map[int32]string
	firstValue int32

	fields     []protoField
	byNumber   map[protowire.Number]int // indexes of fields
	extensions [][2]int32               // ranges of numbers, without their ends
	nested     []*protoType             // only messages
	isMapEntry bool
	isImplied  bool  // the text of the file has a map or a group in its place
	fault      error // why no record with this message can be read
}

type protoField struct {
	name     string
	kind     protoreflect.Kind // a group is a message; 0 if the type is missing
	typeName string
	of       *protoType // of a message or an enum
	oneof    *int32

	repeated, required bool
	showsDefault       bool // a writer leaves it out if it has its default value
}

type protoFile struct {
	messages []*protoType
	exports  map[*protoFile]bool // itself and its public imports; nil while its imports are linked
	proto2   bool
}

// protoLinker finds the types that the files of one schema name.
type protoLinker struct {
	sources *sources
	texts   map[string]string
	google  *descriptorpb.FileDescriptorSet // nil until a file needs it
	files   map[string]*protoFile
	types   map[string]*protoType
}

func newProtobuf(s *sources) (codec, error) {
	const own = "schema"
	l := &protoLinker{sources: s, texts: map[string]string{}, files: map[string]*protoFile{}, types: map[string]*protoType{}}
	for _, one := range s.texts {
		l.texts[one.name] = one.text
	}
	l.texts[own] = s.texts[len(s.texts)-1].text
	file, err := l.link(own)
	if err != nil {
		return nil, err
	}
	return &protobufCodec{messages: file.messages, types: l.types}, nil
}

// describe returns nil for a file that is missing.
func (l *protoLinker) describe(path string) (described *descriptorpb.FileDescriptorProto, isText bool, err error) {
	if text, has := l.texts[path]; has {
		return parseProto(path, text)
	}
	described, err = l.builtIn(path)
	l.sources.size += proto.Size(described)
	return described, false, err
}

// link returns nil for a file that is missing. Many imports are only for options, so only a field of such a file
// is an error, and only in a record that has it.
func (l *protoLinker) link(path string) (*protoFile, error) {
	if file := l.files[path]; file != nil {
		if file.exports == nil {
			return nil, fmt.Errorf("the file %q imports itself", path)
		}
		return file, nil
	}
	described, isText, err := l.describe(path)
	if described == nil || err != nil {
		return nil, err
	}
	file := &protoFile{proto2: cmp.Or(described.GetSyntax(), "proto2") == "proto2"}
	l.files[path] = file
	b := protoBuilder{file: file, isText: isText, own: map[string]*protoType{}, all: l.types, visible: map[*protoFile]bool{}}
	for _, name := range described.Dependency {
		imported, err := l.link(name)
		if err != nil {
			return nil, err
		}
		if imported != nil && !b.visible[imported] {
			maps.Copy(b.visible, imported.exports)
		}
	}
	if err := b.build(described); err != nil {
		return nil, err
	}
	file.exports = map[*protoFile]bool{file: true}
	for _, i := range described.PublicDependency {
		if i < 0 || int(i) >= len(described.Dependency) {
			return nil, fmt.Errorf("the file %q has a public import that is no import", path)
		}
		if imported := l.files[described.Dependency[i]]; imported != nil && !file.exports[imported] {
			maps.Copy(file.exports, imported.exports)
			if len(b.own) == 0 && len(described.Dependency) == 1 { // the indexes of records then name the messages of that file
				file.messages = imported.messages
			}
		}
	}
	return file, nil
}

// protoBuilder makes the types of one file.
type protoBuilder struct {
	file     *protoFile
	isText   bool
	presence string // the feature field_presence of the file
	own, all map[string]*protoType
	visible  map[*protoFile]bool
	scratch  []byte
}

func (b *protoBuilder) build(d *descriptorpb.FileDescriptorProto) (err error) {
	switch d.GetSyntax() {
	case "proto3":
		b.presence = "IMPLICIT"
	case "editions":
		b.presence = presenceIn(d.GetOptions().GetFeatures(), d.GetOptions().GetUninterpretedOption())
	}
	if b.file.messages, err = b.declare(d.GetPackage(), d.MessageType, d.EnumType); err != nil {
		return err
	}
	for _, t := range b.own {
		for i := range t.fields {
			f := &t.fields[i]
			if len(f.typeName) > maxName {
				return errLongName
			}
			if f.kind == 0 {
				f.of = b.find(t.name, f.typeName)
			}
			if f.of != nil && f.of.isEnum {
				f.kind = protoreflect.EnumKind
			} else if f.of != nil {
				f.kind = protoreflect.MessageKind
			}
			f.showsDefault = f.showsDefault && f.kind != 0 && f.kind != protoreflect.MessageKind
		}
	}
	for name, t := range b.own { // one file can have two paths
		b.all[name] = cmp.Or(b.all[name], t)
	}
	return nil
}

// presenceIn returns the feature field_presence from the options of a descriptor or of a text, or "".
func presenceIn(features *descriptorpb.FeatureSet, options []*descriptorpb.UninterpretedOption) string {
	if presence := features.GetFieldPresence(); presence != 0 {
		return presence.String()
	}
	return keptOption(options, "presence")
}

func (b *protoBuilder) add(scope, name string) (*protoType, error) {
	if len(scope)+1+len(name) > maxName {
		return nil, errLongName
	}
	t := &protoType{name: strings.TrimPrefix(scope+"."+name, "."), file: b.file}
	if b.own[t.name] != nil {
		return nil, fmt.Errorf("it has two types with the name %q", t.name)
	}
	b.own[t.name] = t
	return t, nil
}

// declare adds the types of a scope, and returns the messages.
func (b *protoBuilder) declare(scope string, messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto) (declared []*protoType, err error) {
	for _, e := range enums {
		t, err := b.add(scope, e.GetName())
		if err != nil {
			return nil, err
		}
		t.isEnum, t.symbols = true, map[int32]string{}
		for i, v := range e.Value {
			if i == 0 {
				t.firstValue = v.GetNumber()
			}
			t.symbols[v.GetNumber()] = cmp.Or(t.symbols[v.GetNumber()], v.GetName())
		}
	}
	for _, m := range messages {
		t, err := b.add(scope, m.GetName())
		if err == nil {
			t.nested, err = b.declare(t.name, m.NestedType, m.EnumType)
		}
		if err != nil {
			return nil, err
		}
		t.isImplied = b.isText && m.GetOptions().GetMapEntry()
		t.isMapEntry = m.GetOptions().GetMapEntry() || keptOption(m.GetOptions().GetUninterpretedOption(), "map_entry") == "true"
		for _, r := range m.ExtensionRange {
			t.extensions = append(t.extensions, [2]int32{r.GetStart(), r.GetEnd()})
		}
		t.byNumber = make(map[protowire.Number]int, len(m.Field))
		for _, f := range m.Field {
			b.addField(t, f)
		}
		declared = append(declared, t)
	}
	return declared, nil
}

func (b *protoBuilder) addField(t *protoType, d *descriptorpb.FieldDescriptorProto) {
	presence := cmp.Or(presenceIn(d.GetOptions().GetFeatures(), d.GetOptions().GetUninterpretedOption()), b.presence)
	f := protoField{
		name: d.GetName(), typeName: d.GetTypeName(), oneof: d.OneofIndex,
		repeated:     d.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED,
		required:     d.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REQUIRED || presence == "LEGACY_REQUIRED",
		showsDefault: presence == "IMPLICIT" && d.OneofIndex == nil && !d.GetProto3Optional(),
	}
	switch kind := protoreflect.Kind(d.GetType()); {
	case d.Type == nil, !kind.IsValid(), kind == protoreflect.MessageKind, kind == protoreflect.EnumKind: // the name tells
	case kind != protoreflect.GroupKind:
		f.kind = kind
	case b.isText:
		b.own[t.name+"."+f.typeName].isImplied = true
	}
	number := protowire.Number(d.GetNumber())
	if _, taken := t.byNumber[number]; taken && t.fault == nil {
		t.fault = schemaFault{fmt.Errorf("%s has two fields with the number %d", t.name, number)}
	}
	t.byNumber[number] = len(t.fields)
	t.fields = append(t.fields, f)
}

// find returns the type with a name from the innermost scope that has one, or nil. It prefers files that are imported.
func (b *protoBuilder) find(scope, name string) (found *protoType) {
	if full, isFull := strings.CutPrefix(name, "."); isFull {
		scope, name = "", full
	}
	for {
		b.scratch = append(b.scratch[:0], scope...)
		if scope != "" {
			b.scratch = append(b.scratch, '.')
		}
		b.scratch = append(b.scratch, name...)
		if t := b.own[string(b.scratch)]; t != nil {
			return t
		}
		t := b.all[string(b.scratch)]
		if t != nil && b.visible[t.file] {
			return t
		}
		if found = cmp.Or(found, t); scope == "" {
			return found
		}
		scope = scope[:max(strings.LastIndexByte(scope, '.'), 0)]
	}
}
