package schemas

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"text/scanner"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// parse reads the text of a .proto file, or its descriptor in base64, which some serializers register.
func (l *protoLinker) parse(path, text string) (file *descriptorpb.FileDescriptorProto, isText bool, err error) {
	if serialized, err := base64.StdEncoding.DecodeString(text); err == nil {
		if len(serialized) > 128<<10 { // a low limit, because a message that is encoded in two bytes takes far more in memory
			return nil, false, errors.New("its descriptor has more than 128 KiB")
		}
		file = new(descriptorpb.FileDescriptorProto)
		return file, false, proto.UnmarshalOptions{RecursionLimit: maxDepth, AllowPartial: true}.Unmarshal(serialized, file)
	}
	slim, err := withoutOptions(text, &l.tokens)
	if err != nil {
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

// withoutOptions replaces by spaces what the parser may refuse although registries accept it: options, which may have lists and
// unknown escapes, and the new words of edition 2024. It adds the rest to size.
func withoutOptions(text string, size *protoSize) ([]byte, error) {
	out := []byte(text)
	s := new(scanner.Scanner).Init(strings.NewReader(text)) // Go's tokens are near enough
	s.Mode &^= scanner.SkipComments | scanner.ScanRawStrings
	s.Error = func(*scanner.Scanner, string) {} // the parser reports those that matter
	previous, previousAt := ";", 0
	for kind := s.Scan(); kind != scanner.EOF; kind = s.Scan() {
		token, at := s.TokenText(), s.Offset
		if kind == scanner.Comment {
			blank(out[at:s.Pos().Offset])
			continue
		}
		switch {
		case token == "[":
			dropOptions(s, out, at, ']', "[%s=%s]")
		case token == "option" && strings.Contains(";{}", previous):
			dropOptions(s, out, at, ';', "option %s=%s;")
			token = ";"
		case token == "option" && previous == "import":
			dropOptions(s, out, previousAt, ';', "option %s=%s;")
			token = ";"
		case (token == "message" || token == "enum") && (previous == "export" || previous == "local"):
			blank(out[previousAt:at])
		}
		if err := size.add(kind, token); err != nil {
			return nil, err
		}
		previous, previousAt = token, at
	}
	return out, nil
}

// protoSize limits the texts of a schema. The parser needs some hundred bytes for each token, and some thousand for each open brace.
type protoSize struct{ marks, depth int }

func (s *protoSize) add(kind rune, token string) error {
	if kind != scanner.Ident && kind != scanner.Int {
		s.marks++
	}
	switch kind {
	case '{':
		s.depth++
	case '}':
		s.depth = max(s.depth-1, 0)
	}
	switch {
	case s.marks > 50_000:
		return errors.New("with its references it has more than 50,000 punctuation marks")
	case s.depth > maxDepth:
		return errDepth
	case kind == scanner.Ident && len(token) > maxName:
		return errLongName
	}
	return nil
}

// dropOptions scans up to the mark end, and blanks out from the offset start to there. Two options say how to read a record. Such an
// option is written back with format. If the mark is missing, a stray bracket at start makes the parser report that place.
func dropOptions(s *scanner.Scanner, out []byte, start int, end rune, format string) {
	s.Mode |= scanner.SkipComments
	defer func() { s.Mode &^= scanner.SkipComments }()
	var kept, name, previous string
	depth := 0
	for kind := s.Scan(); kind != end || depth > 0; kind = s.Scan() {
		switch kind {
		case scanner.EOF:
			blank(out[start:])
			out[start] = ')'
			return
		case '[', '{':
			depth++
		case ']', '}':
			depth--
		}
		token := s.TokenText()
		isValue := kind == scanner.Ident && (previous == "=" || previous == ":")
		isNeeded := name == presenceOption || name == mapEntryOption && depth == 0
		if isValue && isNeeded {
			kept = fmt.Sprintf(format, name, token)
		}
		name, previous = previous, token
	}
	dropped := out[start:s.Pos().Offset]
	blank(dropped)
	copy(dropped, kept)
}

// blank keeps the line breaks, so that the parser's errors name the right place.
func blank(text []byte) {
	for i, c := range text {
		if c != '\n' {
			text[i] = ' '
		}
	}
}
