package schemas

import (
	_ "embed" // Google's files
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// googleFiles is a FileDescriptorSet with the files of Google that Confluent's registry has built in.
// TestGoogleFiles makes it from Google's Go modules. Linking these would cost every broker memory and time at its start.
//
//go:embed google_files.binpb
var googleFiles string

// builtIn returns a file that registries know without a reference, or nil.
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
		file, _, err = parseProto(path, text)
		return file, err
	}
	if l.google == nil && strings.HasPrefix(path, "google/") {
		l.google = new(descriptorpb.FileDescriptorSet)
		err = proto.Unmarshal([]byte(googleFiles), l.google)
	}
	for _, file := range l.google.GetFile() {
		if file.GetName() == path {
			return file, err
		}
	}
	return nil, err
}
