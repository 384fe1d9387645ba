package schemas

import (
	"bytes"
	"encoding/base64"
	"errors"
	"strings"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// This file turns a Protobuf schema from a registry into a descriptor. The parser of the library protocompile refuses some texts
// that registries accept, and can take much memory. So slimProto first blanks out all that decoding does not need, and
// checkProtoSize limits the rest.

// parseProto reads the text of a .proto file, or its descriptor in base64, which some serializers register.
func parseProto(path, text string) (file *descriptorpb.FileDescriptorProto, isText bool, err error) {
	if serialized, err := base64.StdEncoding.DecodeString(text); err == nil {
		if len(serialized) > 128<<10 { // a low limit, because a message that is encoded in two bytes takes far more in memory
			return nil, false, errors.New("its descriptor has more than 128 KiB")
		}
		file = new(descriptorpb.FileDescriptorProto)
		return file, false, proto.UnmarshalOptions{RecursionLimit: maxDepth, AllowPartial: true}.Unmarshal(serialized, file)
	}
	slim := slimProto(text)
	if err := checkProtoSize(slim); err != nil {
		return nil, true, err
	}
	tree, err := parser.Parse(path, bytes.NewReader(slim), reporter.NewHandler(nil))
	if err != nil {
		return nil, true, err
	}
	// Ignore violations of protoc's rules, because the library builds a complete descriptor all the same. The exception is messages
	// that are nested too deep: the descriptor is then incomplete, so that error is returned.
	var nestingErr error
	onError := func(e reporter.ErrorWithPos) error { // the library calls it for each violation, and stops if it returns an error
		if strings.Contains(e.Unwrap().Error(), "nesting depth") {
			nestingErr = e
		}
		return nestingErr
	}
	const validate = false
	result, _ := parser.ResultFromAST(tree, validate, reporter.NewHandler(reporter.NewReporter(onError, nil)))
	return result.FileDescriptorProto(), true, nestingErr
}

// checkProtoSize refuses a text whose syntax tree would be too large. The tree takes some hundred bytes for each token. The
// number of punctuation marks serves as an estimate of the tokens.
func checkProtoSize(text []byte) error {
	// These bounds only protect the parser, so they are looser than the package's limits for names and for nesting.
	const maxWord, maxBrackets = 4 * maxName, 10 * maxDepth
	var depth, marks, wordLength int
	for _, c := range text {
		wordLength++
		if !isWordByte(c) {
			wordLength = 0
		} else if wordLength > maxWord { // the library repeats a name in the full name of everything that it contains
			return errLongName
		}
		switch c {
		case '{', '[', '<':
			depth++
		case '}', ']', '>':
			depth = max(depth-1, 0)
		case ';', ',', '.', ':', '=': // these count as marks too
		default:
			continue
		}
		marks++
		if marks > maxValues {
			return errors.New("it has more than 100,000 punctuation marks")
		}
		if depth > maxBrackets {
			return errDepth
		}
	}
	return nil
}
