package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// jsonCodec compares JSON with its schema. People can read JSON without a schema, so a schema that cannot be applied
// is no error.
type jsonCodec struct {
	root     *rule
	unusable error
}

func newJSONSchema(s *sources) (codec, error) {
	root, err := compileRules(s)
	if err != nil {
		return &jsonCodec{unusable: errors.New(brief(err.Error()))}, nil
	}
	return &jsonCodec{root: root}, nil
}

func (c *jsonCodec) decode(payload []byte) ([]byte, error) {
	var line bytes.Buffer
	if err := json.Compact(&line, payload); err != nil {
		return nil, fmt.Errorf("it is no JSON: %w", err)
	}
	if !utf8.Valid(payload) {
		return nil, errors.New("it is not UTF-8")
	}
	return line.Bytes(), c.check(payload)
}

func (c *jsonCodec) check(payload []byte) error {
	switch depth, values := measureJSON(payload); {
	case c.unusable != nil:
		return unchecked{c.unusable}
	case depth > maxDepth:
		return unchecked{errDepth}
	case values > maxValues:
		return unchecked{errValues}
	}
	value, err := parseJSON(string(payload))
	if err != nil {
		return err
	}
	run := comparison{left: maxSteps}
	switch differs := run.apply(c.root, value, nil); {
	case run.stopped != nil:
		return unchecked{run.stopped}
	case differs != nil:
		return errors.New(differs.String())
	case run.skipped != nil:
		return unchecked{run.skipped}
	}
	return nil
}

// maxSteps limits the comparison of one record. Alternatives that refer to further alternatives multiply the work.
// A step stands for one keyword with one value, or for 16 bytes.
const maxSteps = 2 << 20

var errSteps = errors.New("the comparison would take too long, or the schema refers to itself without end")

// comparison is the state while one record is compared with its schema.
type comparison struct {
	left, depth int
	stopped     error // why the result means nothing
	skipped     error // why a keyword was not applied
	skips       int
}

// spend reports whether the comparison goes on.
func (c *comparison) spend(steps int) bool {
	if c.left -= steps; c.left < 0 && c.stopped == nil {
		c.stopped = errSteps
	}
	return c.stopped == nil
}

// skip lets a value pass a keyword that cannot be applied.
func (c *comparison) skip(why error, seen *evaluated) *misfit {
	c.skipped = why
	c.skips++
	if seen != nil {
		seen.all = true
	}
	return nil
}

// apply returns nil if a value fits. It then adds to seen, unless that is nil.
func (c *comparison) apply(r *rule, value any, seen *evaluated) (differs *misfit) {
	if c.depth > 5*maxDepth {
		c.left = 0
	}
	if !c.spend(1 + len(r.checks)) {
		return nil
	}
	var own *evaluated
	if seen != nil || r.needsEvaluated {
		own = new(evaluated)
	}
	c.depth++
	for i := 0; i < len(r.checks) && differs == nil && c.stopped == nil; i++ {
		differs = r.checks[i](c, value, own)
	}
	c.depth--
	if differs == nil && seen != nil && c.spend(len(own.steps)) {
		seen.all = seen.all || own.all
		seen.steps = append(seen.steps, own.steps...)
	}
	return differs
}

// applyAt applies a rule to a member or an item. The step is its name or its index.
func (c *comparison) applyAt(step any, r *rule, value any, seen *evaluated) *misfit {
	differs := c.apply(r, value, nil)
	if differs != nil {
		differs.path = append(differs.path, step)
	} else if seen != nil {
		seen.steps = append(seen.steps, step)
	}
	return differs
}

// decides is for keywords that can fail because a value fits. A skipped keyword then leaves the result open.
func (c *comparison) decides(r *rule, value any, seen *evaluated) (fits bool) {
	before := c.skips
	if fits = c.apply(r, value, seen) == nil; fits && c.skips > before && c.stopped == nil {
		c.stopped = c.skipped
	}
	return fits
}

func (c *comparison) fail(format string, args ...any) *misfit {
	c.spend(4)
	return &misfit{format: format, args: args}
}

func (c *comparison) number(text json.Number) number {
	c.spend(len(text) / 16)
	return parseNumber(text)
}

func (c *comparison) matches(p *pattern, text string) bool {
	return c.spend(1+len(text)*p.size>>8) && p.matches(text)
}

// names returns the names of an object in order, so that a record always gets the same error.
func (c *comparison) names(members jsonObject) []string {
	for name := range members {
		if !c.spend(1 + len(name)/16) {
			return nil
		}
	}
	return slices.Sorted(maps.Keys(members))
}

// appendKey appends a text that only equal values share.
func (c *comparison) appendKey(key []byte, value any) []byte {
	if !c.spend(1) {
		return key
	}
	switch v := value.(type) {
	case json.Number:
		n := c.number(v)
		key = append(append(key, "-0+"[n.sign+1]), n.digits...)
		key = strconv.AppendInt(append(key, 'e'), n.exponent, 10)
	case string:
		c.spend(len(v) / 16)
		key = append(strconv.AppendInt(append(key, '"'), int64(len(v)), 10), ':')
		key = append(key, v...)
	case []any:
		key = append(key, '[')
		for i := 0; i < len(v) && c.stopped == nil; i++ {
			key = c.appendKey(key, v[i])
		}
	case jsonObject:
		key = append(key, '{')
		for _, name := range c.names(v) {
			key = c.appendKey(c.appendKey(key, name), v[name])
		}
	default:
		key = fmt.Append(key, v)
	}
	return append(key, ';')
}

// evaluated has the members or items of a value that keywords were applied to.
type evaluated struct {
	steps []any
	all   bool
}

// misfit says how a value differs from its schema. Most are dropped, so the text is made late.
type misfit struct {
	path   []any // from the inside out
	format string
	args   []any
}

func (m *misfit) String() string {
	var where strings.Builder
	for _, step := range slices.Backward(m.path) {
		fmt.Fprintf(&where, "/%.50s", fmt.Sprint(step))
	}
	text := fmt.Sprintf(m.format, m.args...)
	if where.Len() == 0 {
		return text
	}
	return "at " + where.String() + ", " + text
}
