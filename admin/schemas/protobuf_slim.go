package schemas

import (
	"bytes"
	"strings"

	"google.golang.org/protobuf/types/descriptorpb"
)

// slimProto replaces all parts of a .proto text that are not needed to read a record by spaces: comments, options, services,
// extensions and reserved fields. Confluent's registry accepts options that our parser refuses, such as lists. Lines keep their numbers.
func slimProto(text string) []byte {
	s := protoSlimmer{out: blankCopy(text)}
	for at, token := range protoTokens(text) {
		s.next(protoToken{text: token, at: at, beginsStatement: s.isBetweenStatements()})
	}
	if s.dropped != nil {
		// The text ends inside a dropped part, and so is invalid. Put the part's first token back, with a stray ")" after it, so that
		// the parser reports a syntax error there.
		copy(s.out[s.dropped.at:], s.dropped.first+")")
	}
	return s.out
}

// blankCopy returns text with spaces in the place of everything but line breaks.
func blankCopy(text string) []byte {
	blank := bytes.Repeat([]byte{' '}, len(text))
	for i := range len(text) {
		if text[i] == '\n' {
			blank[i] = '\n'
		}
	}
	return blank
}

// protoSlimmer copies each needed token to its old position in a blank text.
type protoSlimmer struct {
	out              []byte
	last, beforeLast protoToken    // the two tokens before the current one
	depth            int           // the number of open braces
	dropped          *droppedProto // the part that is being left out, or nil
}

type protoToken struct {
	text            string
	at              int
	beginsStatement bool
}

func (s *protoSlimmer) isBetweenStatements() bool {
	return s.last.text == "" || s.last.text == ";" || s.last.text == "{" || s.last.text == "}"
}

// next keeps or drops a token.
func (s *protoSlimmer) next(token protoToken) {
	if s.dropped == nil && s.last.beginsStatement {
		s.judgeStatement(s.last, token)
	}
	if s.dropped == nil && token.text == "[" { // the options of a field
		s.dropped = &droppedProto{at: token.at, first: token.text}
	}
	if s.dropped == nil {
		s.keep(token)
	} else {
		s.drop(token)
	}
	s.beforeLast = s.last
	s.last = token
}

// judgeStatement begins to drop a statement if it is not needed. That takes two tokens to decide, so the first is already copied.
func (s *protoSlimmer) judgeStatement(first, second protoToken) {
	if second.text == "=" {
		return // first is no keyword, but the name of an enum's value, as in "reserved = 1;"
	}
	if beginsUnneededStatement(first.text, second.text, s.depth) {
		s.erase(first)
		s.dropped = &droppedProto{at: first.at, first: first.text}
		return
	}
	// "export" and "local" say who may import a type. Only that word is erased, and the message or enum stays.
	isVisibility := first.text == "export" || first.text == "local"
	if isVisibility && (second.text == "message" || second.text == "enum") {
		s.erase(first)
	}
}

// beginsUnneededStatement reports whether a statement with these first two tokens is not needed to read records. depth is the
// number of braces around it.
func beginsUnneededStatement(first, second string, depth int) bool {
	switch first {
	case "option", "reserved", "extend":
		return true
	case "service":
		return depth == 0
	case "import":
		return depth == 0 && second == "option"
	}
	return false
}

func (s *protoSlimmer) erase(token protoToken) {
	copy(s.out[token.at:], strings.Repeat(" ", len(token.text)))
}

func (s *protoSlimmer) keep(token protoToken) {
	copy(s.out[token.at:], token.text)
	switch token.text {
	case "{":
		s.depth++
	case "}":
		s.depth--
	}
}

// drop adds a token to the dropped part. At the end of the part, it writes the part's replacement, which is usually empty.
func (s *protoSlimmer) drop(token protoToken) {
	if isValue := s.last.text == "=" || s.last.text == ":"; isValue {
		s.dropped.noteOption(s.beforeLast.text, token.text)
	}
	if ended := s.dropped.consume(token.text); ended {
		end := token.at + len(token.text)
		copy(s.out[s.dropped.at:end], s.dropped.replacement)
		s.dropped = nil
	}
}

// droppedProto is a statement, or the options of a field, that slimProto is replacing by spaces.
type droppedProto struct {
	at          int    // its position
	first       string // its first token
	depth       int    // the number of open braces and brackets in it
	replacement string // "" unless it has an option that changes how records are read
}

// consume takes the next token of the dropped text, and reports whether the text ends with it.
func (d *droppedProto) consume(token string) (ended bool) {
	switch token {
	case "{", "[":
		d.depth++
	case "}", "]":
		d.depth--
		return d.depth == 0 && d.first != "option" // an option statement ends only at its ";", also if its value has braces
	}
	return d.depth == 0 && token == ";"
}

// presenceOption is a made-up name under which slimProto keeps the feature field_presence. It is short, because the kept text must
// fit into the place of the dropped one.
const presenceOption = "presence"

// noteOption is called for each assignment in the dropped text. If that sets an option which affects decoding, it stores a short
// form in d.replacement. There are two such options: map_entry, and field_presence, which decides whether writers leave out
// default values.
func (d *droppedProto) noteOption(name, value string) {
	isPresenceName := name == "features.field_presence" || name == "field_presence"
	isPresenceValue := value == "IMPLICIT" || value == "EXPLICIT" || value == "LEGACY_REQUIRED"
	setsPresence := isPresenceName && isPresenceValue
	switch {
	case name == "map_entry" && d.first == "option" && d.depth == 0:
		d.replacement = "option map_entry=" + value + ";"
	case setsPresence && d.first == "option":
		d.replacement = "option " + presenceOption + "=" + value + ";"
	case setsPresence && d.first == "[":
		d.replacement = "[" + presenceOption + "=" + value + "]"
	}
}

// keptOptionValue returns the value of an option that slimProto has kept, or "". The parser lists such options as uninterpreted.
func keptOptionValue(options []*descriptorpb.UninterpretedOption, name string) string {
	for _, o := range options {
		if len(o.Name) == 1 && o.Name[0].GetNamePart() == name {
			return o.GetIdentifierValue() + string(o.StringValue) // at most one of them is set
		}
	}
	return ""
}
