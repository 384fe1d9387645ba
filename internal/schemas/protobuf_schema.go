package schemas

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// builtIn returns a file that registries know without a reference, or "". Linking the generated code of these
// files would cost every broker time at its start.
func builtIn(path string) string {
	const google, types = `syntax="proto3"; package google.protobuf; `, `syntax="proto3"; package google.type; `
	switch path {
	case "google/protobuf/any.proto":
		return google + `message Any {string type_url=1; bytes value=2;}`
	case "google/protobuf/duration.proto":
		return google + `message Duration {int64 seconds=1; int32 nanos=2;}`
	case "google/protobuf/timestamp.proto":
		return google + `message Timestamp {int64 seconds=1; int32 nanos=2;}`
	case "google/protobuf/empty.proto":
		return google + `message Empty {}`
	case "google/protobuf/field_mask.proto":
		return google + `message FieldMask {repeated string paths=1;}`
	case "google/protobuf/struct.proto":
		return google + `message Struct {map<string,Value> fields=1;} message ListValue {repeated Value values=1;} enum NullValue {NULL_VALUE=0;}
			message Value {oneof kind {NullValue null_value=1; double number_value=2; string string_value=3; bool bool_value=4; Struct struct_value=5; ListValue list_value=6;}}`
	case "google/protobuf/wrappers.proto":
		text := google
		for _, name := range []string{"Double", "Float", "Int64", "UInt64", "Int32", "UInt32", "Bool", "String", "Bytes"} {
			text += fmt.Sprintf("message %sValue {%s value=1;}", name, strings.ToLower(name))
		}
		return text
	case "google/type/date.proto":
		return types + `message Date {int32 year=1; int32 month=2; int32 day=3;}`
	case "google/type/timeofday.proto":
		return types + `message TimeOfDay {int32 hours=1; int32 minutes=2; int32 seconds=3; int32 nanos=4;}`
	case "google/type/money.proto":
		return types + `message Money {string currency_code=1; int64 units=2; int32 nanos=3;}`
	case "google/type/latlng.proto":
		return types + `message LatLng {double latitude=1; double longitude=2;}`
	case "google/type/decimal.proto":
		return types + `message Decimal {string value=1;}`
	case "confluent/type/decimal.proto", "confluent/types/decimal.proto":
		return `syntax="proto3"; package confluent.type; message Decimal {bytes value=1; uint32 precision=2; int32 scale=3;}`
	}
	return ""
}

// protoFiles links the files of one schema. It uses only the parser of protocompile: its compiler does much at init,
// and needs the files of all options.
type protoFiles struct {
	texts   map[string]string
	linked  protoregistry.Files
	linking map[string]bool
}

func newProtobuf(sources []source) (codec, error) {
	const own = "schema"
	f := &protoFiles{texts: map[string]string{}, linking: map[string]bool{}}
	for _, s := range sources {
		f.texts[s.name] = s.text
	}
	f.texts[own] = sources[len(sources)-1].text
	file, err := f.link(own)
	if err != nil {
		return nil, err
	}
	return &protobufCodec{file: file, all: &f.linked}, nil
}

// link returns nil for a file that is missing. Many imports are only for options, so only a field of such a file
// is an error, and only in a record that has it.
func (f *protoFiles) link(path string) (protoreflect.FileDescriptor, error) {
	if file, err := f.linked.FindFileByPath(path); err == nil {
		return file, nil
	}
	if f.linking[path] {
		return nil, fmt.Errorf("the file %q imports itself", path)
	}
	text := builtIn(path)
	if text == "" {
		text = f.texts[path]
	}
	if text == "" {
		return nil, nil
	}
	f.linking[path] = true
	described, err := parseProto(path, text)
	if err != nil {
		return nil, err
	}
	if longestName(described.GetPackage(), described.MessageType, described.EnumType, described.Service) > maxName {
		return nil, errLongName
	}
	for _, imported := range described.Dependency {
		if _, err := f.link(imported); err != nil {
			return nil, err
		}
	}
	linker := protodesc.FileOptions{AllowUnresolvable: true}
	file, err := linker.New(described, &f.linked)
	if err == nil && file.Syntax() == protoreflect.Editions {
		// Features apply to a field only if its kind is known, which the first link has found out.
		file, err = linker.New(protodesc.ToFileDescriptorProto(file), &f.linked)
	}
	if err != nil {
		return nil, err
	}
	return file, f.linked.RegisterFile(file)
}

// parseProto reads the text of a .proto file, or its descriptor in base64, which some serializers register.
func parseProto(path, text string) (*descriptorpb.FileDescriptorProto, error) {
	if serialized, err := base64.StdEncoding.DecodeString(text); err == nil {
		if len(serialized) > 128<<10 { // two bytes can describe a message
			return nil, errors.New("its descriptor has more than 128 KiB")
		}
		file := new(descriptorpb.FileDescriptorProto)
		err := proto.UnmarshalOptions{RecursionLimit: maxDepth}.Unmarshal(serialized, file)
		file.Name = &path
		return file, err
	}
	if err := checkProtoSize(text); err != nil {
		return nil, err
	}
	errs := reporter.NewHandler(nil)
	tree, err := parser.Parse(path, strings.NewReader(text), errs)
	if err != nil {
		return nil, err
	}
	result, err := parser.ResultFromAST(tree, true, errs)
	if err != nil {
		return nil, err
	}
	file := result.FileDescriptorProto()
	file.Options = interpret(file.Options)
	interpretAll(file.MessageType, file.EnumType)
	return file, nil
}

// checkProtoSize limits the syntax tree, which takes some hundred bytes for each token. It also counts the
// characters in comments, so it needs no lexer.
func checkProtoSize(text string) error {
	depth, marks, word := 0, 0, 0
	for _, c := range []byte(text) {
		if word++; c != '_' && c != '.' && (c < '0' || c > '9') && (c|' ' < 'a' || c|' ' > 'z') {
			word = 0
		} else if word > 4*maxName { // longestName is exact, but the parser repeats names too
			return errLongName
		}
		switch c {
		case '{', '[', '<':
			depth++
		case '}', ']', '>':
			depth = max(depth-1, 0)
		case ';', ',', '.', ':', '=':
		default:
			continue
		}
		if marks++; marks > maxValues {
			return errors.New("it has more than 100,000 punctuation marks")
		}
		if depth > 10*maxDepth {
			return errDepth
		}
	}
	return nil
}

// longestName returns the length of the longest full name that other names are appended to.
func longestName(scope string, messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto, services []*descriptorpb.ServiceDescriptorProto) int {
	longest := 0
	for _, m := range messages {
		longest = max(longest, longestName(m.GetName(), m.NestedType, m.EnumType, nil))
	}
	for _, e := range enums {
		longest = max(longest, len(e.GetName()))
	}
	for _, s := range services {
		longest = max(longest, len(s.GetName()))
	}
	return len(scope) + 1 + longest
}

func interpretAll(messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto) {
	for _, e := range enums {
		e.Options = interpret(e.Options)
	}
	for _, m := range messages {
		for _, f := range m.Field {
			f.Options = interpret(f.Options)
		}
		interpretAll(m.NestedType, m.EnumType)
	}
}

// interpret sets the options that change how a file is linked or a record is read: allow_alias, and the features
// of editions. The parser leaves all options as text.
func interpret[O interface {
	proto.Message
	GetUninterpretedOption() []*descriptorpb.UninterpretedOption
}](options O) O {
	for _, o := range options.GetUninterpretedOption() {
		m, name := options.ProtoReflect(), o.GetName()
		field := func(i int) protoreflect.FieldDescriptor {
			return m.Descriptor().Fields().ByName(protoreflect.Name(name[i].GetNamePart()))
		}
		switch {
		case len(name) == 0 || name[0].GetIsExtension() || field(0) == nil:
		case name[0].GetNamePart() == "allow_alias":
			m.Set(field(0), protoreflect.ValueOfBool(o.GetIdentifierValue() == "true"))
		case name[0].GetNamePart() == "features" && len(name) == 2:
			m = m.Mutable(field(0)).Message()
			if feature := field(1); feature != nil && feature.Enum() != nil {
				if value := feature.Enum().Values().ByName(protoreflect.Name(o.GetIdentifierValue())); value != nil {
					m.Set(feature, protoreflect.ValueOfEnum(value.Number()))
				}
			}
		}
	}
	return options
}
