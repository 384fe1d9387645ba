package schemas

import (
	_ "embed"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// googleFiles is an encoded FileDescriptorSet with Google's .proto files that Confluent's schema registry has built in, such as
// google/protobuf/timestamp.proto. TestGoogleFiles generates it from Google's Go modules. Importing these modules instead would
// cost every broker memory and time at its start.
//
//go:embed google_files.binpb
var googleFiles string

// builtIn returns one of the standard files that a schema may import although it is not stored in the registry. It returns nil
// for any other path. Confluent's files are parsed from the texts below, and Google's come from googleFiles.
func (l *protoLinker) builtIn(path string) (file *descriptorpb.FileDescriptorProto, err error) {
	const confluent = `syntax="proto3"; package confluent`
	text := ""
	switch path {
	case "confluent/meta.proto":
		text = confluent + `; message Meta {string doc=1; map<string,string> params=2; repeated string tags=3; repeated Rule rules=4;}
			message Rule {string name=1; string doc=2; string expr=3; string sql=4;}`
	case "confluent/type/decimal.proto", "confluent/types/decimal.proto":
		text = confluent + `.type; message Decimal {bytes value=1; uint32 precision=2; int32 scale=3;}`
	case "confluent/type/variant.proto":
		text = confluent + `.type; message Variant {bytes metadata=1; bytes value=2;}`
	}
	if text != "" {
		file, _, err = l.parse(path, text)
		return file, err
	}
	if l.google == nil && strings.HasPrefix(path, "google/") { // decode them only when they are first needed
		l.google = new(descriptorpb.FileDescriptorSet)
		err = proto.Unmarshal([]byte(googleFiles), l.google)
	}
	for _, file := range l.google.GetFile() { // GetFile allows a nil receiver
		if file.GetName() == path {
			return file, err
		}
	}
	return nil, err
}
