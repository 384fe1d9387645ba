package kerberos

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/properties"
	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
)

// confParser collects the values of a krb5.conf and of the files that it includes. A file has sections, and a section can have blocks:
//
//	[realms]
//	EXAMPLE.COM = {
//	    kdc = kdc1.example.com
//	}
type confParser struct {
	values map[confKey][]string
	// keys has each key of values once for each of its values, in the order of reading. The order decides between host names in
	// [domain_realm] that differ only in case.
	keys []confKey
}

// confKey is the place of a value: [section] block = { name = value }.
type confKey struct{ section, block, name string }

type confPlace struct {
	section, block string
	openBlocks     int
}

const maxIncludes = 10

// parseFile reads one file. includeDepth is the number of includes that led to it.
func (p *confParser) parseFile(path string, includeDepth int) error {
	if includeDepth > maxIncludes {
		return fmt.Errorf("%s: too many files include each other", path)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("the Kerberos settings cannot be read: %w", err)
	}
	text, err := properties.Text(content)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	var at confPlace
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		directive, argument, _ := strings.Cut(line, " ")
		switch {
		case line == "" || line[0] == '#' || line[0] == ';':
		case directive == "include" || directive == "includedir":
			if err := p.include(directive, strings.TrimSpace(argument), includeDepth); err != nil {
				return err
			}
		default:
			if err := p.parseLine(line, &at); err != nil {
				return fmt.Errorf("%s, line %d: %w", path, i+1, err)
			}
		}
	}
	return nil
}

func (p *confParser) parseLine(line string, at *confPlace) error {
	if line[0] == '[' {
		name, _, ok := strings.Cut(line[1:], "]")
		if !ok {
			return errors.New("the ] is missing")
		}
		*at = confPlace{section: strings.ToLower(name)}
		return nil
	}
	if line[0] == '}' {
		at.openBlocks = max(at.openBlocks-1, 0)
		return nil
	}
	name, value, ok := strings.Cut(line, "=")
	if !ok {
		if at.section == "libdefaults" || at.section == "realms" || at.section == "domain_realm" || at.section == "capaths" {
			return errors.New("write name = value")
		}
		return nil // elsewhere it may be a directive of MIT's library, such as module
	}
	// In MIT's syntax, a trailing * marks a value as final. The mark is ignored here.
	name = strings.TrimSpace(strings.TrimRight(strings.TrimSpace(name), "*"))
	value = strings.TrimSpace(value)
	switch {
	case !strings.HasPrefix(value, "{"):
		p.add(*at, name, value)
	case strings.HasSuffix(value, "}"): // a block that closes on the same line is skipped
	default:
		at.openBlocks++
		if at.openBlocks == 1 {
			at.block = name
		}
	}
	return nil
}

func (p *confParser) add(at confPlace, name, value string) {
	if at.openBlocks > 1 {
		return // blocks in blocks have nothing that matters
	}
	k := confKey{section: at.section, name: name}
	if at.openBlocks == 1 {
		k.block = at.block
	}
	// Names are not case-sensitive, except in these two sections, where they are hosts and realms.
	if at.section != "domain_realm" && at.section != "capaths" {
		k.name = strings.ToLower(name)
	}
	p.values[k] = append(p.values[k], unquote(value))
	p.keys = append(p.keys, k)
}

func unquote(value string) string {
	if text, err := strconv.Unquote(value); err == nil && strings.HasPrefix(value, `"`) {
		return text
	}
	return value
}

// includable matches the files that includedir reads: those whose names have only letters, digits, _ and -, and those that end in
// .conf and do not begin with a dot. This leaves out the backup files of editors.
var includable = lazyregexp.New(`^([A-Za-z0-9_-]+|[^.].*\.conf)$`)

func (p *confParser) include(directive, path string, includeDepth int) error {
	if directive == "include" {
		return p.parseFile(path, includeDepth+1)
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return fmt.Errorf("the Kerberos settings cannot be read: %w", err)
	}
	for _, e := range entries { // in the order of their names
		if includable().MatchString(e.Name()) && !e.IsDir() {
			if err := p.parseFile(filepath.Join(path, e.Name()), includeDepth+1); err != nil {
				return err
			}
		}
	}
	return nil
}
