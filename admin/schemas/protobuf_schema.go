package schemas

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

const googlePackage = "google.protobuf"

var errMissingFile = schemaFault{errors.New("the registry has no reference to the file")}

// protoLinker lets protodesc resolve the names of types in a .proto file and its imports. It is protodesc's resolver. The usual one
// refuses a type that two files define, as happens when one file is known under two paths.
type protoLinker struct {
	*protobufCodec
	sources         *sources
	textByPath      map[string]string
	google          *descriptorpb.FileDescriptorSet // Google's built-in files; nil until needed
	files           map[string]*protoFile           // by path
	tokens          protoSize
	lookupBytesLeft int // see FindDescriptorByName
}

type protoFile struct {
	linked   protoreflect.FileDescriptor     // nil while its imports are being linked
	messages protoreflect.MessageDescriptors // those that the indexes of a record refer to
	exports  map[string]bool                 // the paths of this file and its public imports
}

func newProtobuf(s *sources) (codec, error) {
	const own = "schema" // the path for the schema's own file
	c := &protobufCodec{
		types:       map[protoreflect.FullName]protoreflect.Descriptor{},
		isSynthetic: map[protoreflect.FullName]bool{},
		isBuiltIn:   map[string]bool{},
	}
	l := &protoLinker{
		protobufCodec:   c,
		sources:         s,
		textByPath:      map[string]string{},
		files:           map[string]*protoFile{},
		lookupBytesLeft: 32 * maxSchema,
	}
	for _, one := range s.texts {
		l.textByPath[one.name] = one.text
	}
	l.textByPath[own] = s.texts[len(s.texts)-1].text // the schema itself comes after its references
	file, err := l.link(own)
	if err != nil {
		return nil, err
	}
	c.messages = file.messages
	const typeWeight = 100 // a type takes more memory than its text suggests
	s.size += typeWeight * len(c.types)
	return c, nil
}

func (l *protoLinker) FindFileByPath(name string) (protoreflect.FileDescriptor, error) {
	if file := l.files[name]; file != nil && file.linked != nil {
		return file.linked, nil
	}
	return nil, protoregistry.NotFound
}

// FindDescriptorByName also limits the work that a schema can cause. protodesc looks a name up once for each enclosing scope, so a
// small schema with long, deeply nested names could take very long.
func (l *protoLinker) FindDescriptorByName(name protoreflect.FullName) (protoreflect.Descriptor, error) {
	l.lookupBytesLeft -= len(name)
	if l.lookupBytesLeft < 0 {
		return nil, errors.New("the schema is too large")
	}
	if d := l.types[name]; d != nil {
		return d, nil
	}
	return nil, protoregistry.NotFound
}

// load returns a file of the schema or a built-in one, or nil if it is missing. A copy of a file of google/protobuf gives way to
// the original, because only the originals are well-known types.
func (l *protoLinker) load(name string) (file *descriptorpb.FileDescriptorProto, isText bool, err error) {
	if text, has := l.textByPath[name]; has {
		file, isText, err = l.parse(name, text)
		if err != nil || file.GetPackage() != googlePackage {
			return file, isText, err
		}
	}
	originalName := name
	if file != nil {
		originalName = "google/protobuf/" + path.Base(name)
	}
	original, err := l.builtIn(originalName)
	if original == nil {
		return file, isText, err
	}
	l.isBuiltIn[name] = true
	l.sources.size += proto.Size(original)
	return original, false, err
}

// link links a file and its imports. It returns nil for a file that is missing. That is no error, because many files are imported
// only for options. An error comes only later, if a record has a field whose type is in that file.
func (l *protoLinker) link(name string) (*protoFile, error) {
	if file := l.files[name]; file != nil {
		if file.linked == nil {
			return nil, fmt.Errorf("the file %q imports itself", name)
		}
		return file, nil
	}
	unlinked, isText, err := l.load(name)
	if err != nil || unlinked == nil {
		return nil, err
	}
	file := &protoFile{exports: map[string]bool{name: true}}
	l.files[name] = file
	visible, err := l.linkImports(file, unlinked)
	if err != nil {
		return nil, err
	}
	plain, err := plainCopier{protobufCodec: l.protobufCodec, path: name, isText: isText}.file(unlinked)
	if err != nil {
		return nil, err
	}
	// The copy imports all visible files directly. The library would visit a public import once for each chain that leads to it.
	plain.Dependency = slices.Collect(maps.Keys(visible))
	options := protodesc.FileOptions{AllowUnresolvable: true}
	file.linked, err = options.New(plain, l)
	if err != nil { // the file may use a type without importing its file
		plain.Dependency = slices.DeleteFunc(slices.Collect(maps.Keys(l.files)), func(other string) bool { return other == name })
		file.linked, err = options.New(plain, l)
	}
	if err != nil {
		return nil, err
	}
	l.register(file.linked.Messages())
	if file.messages == nil {
		file.messages = file.linked.Messages()
	}
	return file, nil
}

// linkImports links the imports of a file, and returns the paths of all files whose types it can use.
func (l *protoLinker) linkImports(file *protoFile, unlinked *descriptorpb.FileDescriptorProto) (map[string]bool, error) {
	isPublic := map[int]bool{}
	for _, i := range unlinked.PublicDependency {
		isPublic[int(i)] = true
	}
	hasOnlyOneImport := len(unlinked.MessageType)+len(unlinked.EnumType) == 0 && len(unlinked.Dependency) == 1
	visible := map[string]bool{}
	for i, name := range unlinked.Dependency {
		imported, err := l.link(name)
		if err != nil {
			return nil, err
		}
		if imported == nil {
			continue
		}
		maps.Copy(visible, imported.exports)
		if isPublic[i] {
			maps.Copy(file.exports, imported.exports)
		}
		if isPublic[i] && hasOnlyOneImport { // Confluent then counts the messages of the imported file
			file.messages = imported.messages
		}
	}
	return visible, nil
}

// register adds messages to l.types, with all that are nested in them.
func (l *protoLinker) register(messages protoreflect.MessageDescriptors) {
	for i := range messages.Len() {
		m := messages.Get(i)
		l.types[m.FullName()] = m
		l.register(m.Messages())
	}
}
