package jaas

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// parser reads a JAAS configuration token by token. token is the next token, which is not consumed yet. Its kind is one of these:
//
//   - the constant word, for a text without quotes, or the constant end, after the last token;
//   - the quote character, for a text in quotes;
//   - otherwise the token's only character, such as '{'.
type parser struct {
	tokenizer
	token      token
	properties map[string]string
}

func newParser(text string, s syntax) *parser {
	p := &parser{tokenizer: tokenizer{syntax: s, all: text}}
	p.next()
	return p
}

func (p *parser) next() { p.token = p.scan() }

// take consumes the next token if it is this character, and reports whether it did.
func (p *parser) take(character rune) bool {
	if p.token.kind != character {
		return false
	}
	p.next()
	return true
}

// text returns the text of the next token, and whether that token is a word or in quotes. It does not consume the token.
func (p *parser) text() (string, bool) {
	return p.token.text, p.token.kind == word || slices.Contains(p.syntax.quotes, p.token.kind)
}

func (p *parser) wrong(why string) error {
	return fmt.Errorf("%s: %s", p.position(p.token.at), why)
}

// property parses a text that is exactly one entry.
func (p *parser) property() (Entry, error) {
	if p.token.kind == end {
		return Entry{}, errors.New("no login module is there: write its class, required, the options and a semicolon")
	}
	e, err := p.entry()
	if err == nil && p.token.kind != end {
		err = p.wrong("there is more after the semicolon, but a property has only one login module")
	}
	if err != nil {
		return Entry{}, err
	}
	return e, nil
}

// sections parses any number of: name { entry … };
func (p *parser) sections() (map[string][]Entry, error) {
	sections := map[string][]Entry{}
	for p.token.kind != end {
		name, ok := p.text()
		if !ok {
			return nil, p.wrong("the name of a section must come here; one that begins with a digit needs double quotes")
		}
		if _, twice := sections[name]; twice {
			return nil, p.wrong("a section with this name is there already")
		}
		p.next()
		if !p.take('{') {
			return nil, p.wrong("{ must come after the name of a section")
		}
		sections[name] = nil
		for !p.take('}') {
			e, err := p.entry()
			if err != nil {
				return nil, err
			}
			sections[name] = append(sections[name], e)
		}
		if !p.take(';') {
			return nil, p.wrong("a semicolon must come after the } of a section")
		}
	}
	maps.DeleteFunc(sections, func(_ string, entries []Entry) bool { return entries == nil }) // Java does not find empty ones
	return sections, nil
}

var flags = []string{"required", "requisite", "sufficient", "optional"}

// entry parses: class flag name=value …;
func (p *parser) entry() (Entry, error) {
	class, ok := p.text()
	if !ok || !isClass(class) {
		return Entry{}, p.wrong("the class of a login module must come here")
	}
	p.next()
	flag, ok := p.text()
	flag = strings.ToLower(flag)
	if !ok || !slices.Contains(flags, flag) {
		return Entry{}, p.wrong("after the class of a login module must come one of " + strings.Join(flags, ", "))
	}
	p.next()
	e := Entry{Class: class, Flag: flag, Options: map[string]string{}}
	for !p.take(';') {
		name, value, err := p.option()
		if err != nil {
			return Entry{}, err
		}
		e.Options[name] = value
	}
	return e, nil
}

// isClass reports whether a text can be the name of a Java class. Messages show the names of unknown classes, so other
// texts must be rejected here: they could be misplaced passwords.
func isClass(text string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._$-"
	isForbidden := func(r rune) bool { return !strings.ContainsRune(allowed, r) }
	return text != "" && !strings.ContainsFunc(text, isForbidden)
}

const quoting = "values with other characters than letters need double quotes"

// option parses: name=value
func (p *parser) option() (name, value string, err error) {
	name, ok := p.text()
	if p.token.kind == end {
		return "", "", p.wrong("the semicolon after the last option is missing; " + quoting)
	}
	if !ok {
		return "", "", p.wrong("the name of an option or a semicolon must come here; " + quoting)
	}
	p.next()
	if !p.take('=') {
		return "", "", p.wrong("= must come after the name of an option; " + quoting)
	}
	value, ok = p.text()
	if !ok {
		return "", "", p.wrong("the value of an option must come here; " + quoting)
	}
	if p.syntax.expands {
		if value, err = p.expand(value); err != nil {
			return "", "", err
		}
	}
	p.next()
	return name, value, nil
}

// expand replaces ${name} with a system property, and ${/} with a slash. Like Java, it keeps ${{…}} and an unclosed ${ as they
// are, and refuses a value that becomes empty.
func (p *parser) expand(value string) (string, error) {
	var b strings.Builder
	rest := value
	for {
		before, after, found := strings.Cut(rest, "${")
		b.WriteString(before)
		if !found {
			break
		}
		closing := "}"
		isKept := strings.HasPrefix(after, "{")
		if isKept {
			closing = "}}"
		}
		name, following, closed := strings.Cut(after, closing)
		property, known := p.properties[name]
		switch {
		case !closed:
			b.WriteString("${" + after)
			return b.String(), nil
		case isKept:
			b.WriteString("${" + name + closing)
		case name == "/":
			b.WriteString("/")
		case known:
			b.WriteString(property)
		default:
			return "", p.wrong("the value has ${…}, which stands for a Java system property, and this one is not set: " +
				"set it in KAFKA_OPTS with -Dname=value, or use another value")
		}
		rest = following
	}
	if value != "" && b.Len() == 0 {
		return "", p.wrong("the Java system property in the value is empty")
	}
	return b.String(), nil
}
