package schemas

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// This file turns a Protobuf schema from a registry into descriptors, with which records can be decoded. A schema is a .proto
// file with the files that it imports. To link a file is to resolve the type names in it, which the library protodesc does.
// That library refuses some files that registries accept. So it gets a simplified, "plain" copy of each file (see normalize).

type protoFile struct {
	linked   protoreflect.FileDescriptor       // nil while its imports are being linked
	messages protoreflect.MessageDescriptors   // the top-level messages; a record names its type by an index into them
	exports  map[string]bool                   // the paths of the files whose types an importer can use: this one and its public imports
	traits   map[protoreflect.FullName]*traits // for each message: the facts that decoding needs but the plain copy lacks
	proto2   bool
}

// protoLinker links the files of one schema. It is the resolver for protodesc. The usual resolver, protoregistry,
// refuses a type that two files define, as happens when one file is known under two paths.
type protoLinker struct {
	sources    *sources                                          // the schema's texts, and their size for the cache of schemas
	textByPath map[string]string                                 // the schema and its references, as the registry has sent them
	google     *descriptorpb.FileDescriptorSet                   // Google's standard files, such as any.proto; nil until needed
	files      map[string]*protoFile                             // by path
	types      map[protoreflect.FullName]protoreflect.Descriptor // the messages and enums of all linked files

	lookupBytesLeft int // a budget for the names that are looked up; see FindDescriptorByName
}

// newProtobuf returns the decoder for a schema.
func newProtobuf(s *sources) (codec, error) {
	const own = "schema" // the path for the schema's own file
	l := &protoLinker{
		sources:         s,
		textByPath:      map[string]string{},
		files:           map[string]*protoFile{},
		types:           map[protoreflect.FullName]protoreflect.Descriptor{},
		lookupBytesLeft: 32 * maxSchema, // maxSchema is the size limit of a schema
	}
	for _, one := range s.texts {
		l.textByPath[one.name] = one.text
	}
	l.textByPath[own] = s.texts[len(s.texts)-1].text // the schema itself comes after its references
	file, err := l.link(own)
	if err != nil {
		return nil, err
	}
	return &protobufCodec{messages: file.messages, types: l.types, files: l.files}, nil
}

func (l *protoLinker) FindFileByPath(path string) (protoreflect.FileDescriptor, error) {
	if file := l.files[path]; file != nil && file.linked != nil {
		return file.linked, nil
	}
	return nil, protoregistry.NotFound
}

// FindDescriptorByName implements protodesc.Resolver. It also limits the work that a schema can cause. protodesc looks a type
// name up once for each enclosing scope, so a small schema with long, deeply nested names could otherwise take very long.
func (l *protoLinker) FindDescriptorByName(name protoreflect.FullName) (protoreflect.Descriptor, error) {
	l.lookupBytesLeft -= len(name)
	if l.lookupBytesLeft < 0 {
		return nil, errSchemaSize
	}
	if d := l.types[name]; d != nil {
		return d, nil
	}
	return nil, protoregistry.NotFound
}

// load returns the unlinked descriptor of a file of the schema, or of a standard file such as google/protobuf/any.proto. It
// returns nil for a file that is missing. isText is true if the registry had the file as .proto text, and not as a descriptor.
func (l *protoLinker) load(path string) (unlinked *descriptorpb.FileDescriptorProto, isText bool, err error) {
	if text, has := l.textByPath[path]; has {
		return parseProto(path, text)
	}
	unlinked, err = l.builtIn(path)
	l.sources.size += proto.Size(unlinked) // a standard file also counts towards the schema's memory
	return unlinked, false, err
}

// link links a file and its imports. It returns nil for a file that is missing. That is no error, because many files are imported
// only for options, which decoding does not need. An error comes only later, if a record has a field whose type is in that file.
func (l *protoLinker) link(path string) (*protoFile, error) {
	if file := l.files[path]; file != nil {
		if file.linked == nil {
			return nil, fmt.Errorf("the file %q imports itself", path)
		}
		return file, nil
	}
	unlinked, isText, err := l.load(path)
	if err != nil {
		return nil, err
	}
	if unlinked == nil { // the file is missing
		return nil, nil
	}
	file := &protoFile{exports: map[string]bool{path: true}}
	l.files[path] = file
	visible, err := l.linkImports(unlinked)
	if err != nil {
		return nil, err
	}
	plain, err := file.normalize(unlinked, isText)
	if err != nil {
		return nil, err
	}
	plain.Name = &path
	// The plain copy imports all visible files directly. If it kept its public imports, the library would visit a file once for each
	// chain of imports that leads to it.
	plain.Dependency = slices.Collect(maps.Keys(visible))
	file.linked, err = l.resolveNames(plain)
	if err != nil {
		return nil, err
	}
	file.messages = file.linked.Messages()
	l.register(file.messages, file.linked.Enums())
	if err := l.exportPublicImports(path, unlinked); err != nil {
		return nil, err
	}
	return file, nil
}

// linkImports links the imports of a file, and returns the paths of all files whose types it can use.
func (l *protoLinker) linkImports(unlinked *descriptorpb.FileDescriptorProto) (visible map[string]bool, _ error) {
	visible = map[string]bool{}
	for _, name := range unlinked.Dependency {
		imported, err := l.link(name)
		if err != nil {
			return nil, err
		}
		if imported != nil && !visible[name] { // if it is visible already, so are its exports, and they need not be copied again
			maps.Copy(visible, imported.exports)
		}
	}
	return visible, nil
}

// resolveNames lets protodesc resolve the type names in the plain copy of a file.
func (l *protoLinker) resolveNames(plain *descriptorpb.FileDescriptorProto) (protoreflect.FileDescriptor, error) {
	options := protodesc.FileOptions{AllowUnresolvable: true}
	if linked, err := options.New(plain, l); err == nil {
		return linked, nil
	}
	// The file may use a type without importing that type's file. Try again with all other known files as imports.
	plain.Dependency = slices.DeleteFunc(slices.Collect(maps.Keys(l.files)), func(other string) bool { return other == plain.GetName() })
	return options.New(plain, l)
}

// exportPublicImports lets the importers of a linked file also use the types of its public imports.
func (l *protoLinker) exportPublicImports(path string, unlinked *descriptorpb.FileDescriptorProto) error {
	file := l.files[path]
	// A file can consist of nothing but one public import. The indexes in a record then refer to the messages of the imported file.
	hasOnlyOneImport := len(unlinked.MessageType)+len(unlinked.EnumType) == 0 && len(unlinked.Dependency) == 1
	for _, i := range unlinked.PublicDependency { // these are indexes into Dependency
		if i < 0 || int(i) >= len(unlinked.Dependency) {
			return fmt.Errorf("the file %q has a public import that is no import", path)
		}
		name := unlinked.Dependency[i]
		imported := l.files[name]
		if imported == nil || file.exports[name] { // the import is missing, or is exported already
			continue
		}
		maps.Copy(file.exports, imported.exports)
		if hasOnlyOneImport {
			file.messages = imported.messages
		}
	}
	return nil
}

// register adds messages and enums to l.types, with all that are nested in them. Of two types with one name, the first stays.
func (l *protoLinker) register(messages protoreflect.MessageDescriptors, enums protoreflect.EnumDescriptors) {
	add := func(d protoreflect.Descriptor) {
		if l.types[d.FullName()] == nil {
			l.types[d.FullName()] = d
		}
	}
	for i := range enums.Len() {
		add(enums.Get(i))
	}
	for i := range messages.Len() {
		add(messages.Get(i))
		l.register(messages.Get(i).Messages(), messages.Get(i).Enums())
	}
}
