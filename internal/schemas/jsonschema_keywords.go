package schemas

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"unicode/utf8"
)

// rule is a schema, or a part of one, with a check for each keyword that says whether a value fits. A keyword with an
// argument of the wrong type has no check.
type rule struct {
	checks         []check
	needsEvaluated bool
}

type check func(c *comparison, value any, seen *evaluated) *misfit

// ruleCompiler makes each rule once, and without recursion: references can form long chains and circles.
type ruleCompiler struct {
	documents *documents
	rules     map[uintptr]*rule
	queue     []*ruleBuilder
	patterns  int // instructions that may still be added
	left      int // rules that may still be added
}

func compileRules(s *sources) (*rule, error) {
	const mostRules = 20_000
	d, err := newDocuments(s.texts)
	if err != nil {
		return nil, err
	}
	all := &ruleCompiler{documents: d, rules: map[uintptr]*rule{}, patterns: maxValues, left: mostRules}
	root := all.ruleFor(d.own)
	for i := 0; i < len(all.queue) && all.left >= 0; i++ {
		all.queue[i].build()
	}
	if all.left < 0 || d.left < 0 {
		return nil, errSchemaSize
	}
	s.size += 4 * (maxValues - max(all.patterns, 0))
	return root, nil
}

func (all *ruleCompiler) ruleFor(s subschema) *rule {
	keywords, _ := s.value.(jsonObject)
	if known := all.rules[identity(keywords)]; known != nil {
		return known
	}
	r := new(rule)
	switch all.left--; {
	case s.value == false:
		r.checks = []check{func(c *comparison, _ any, _ *evaluated) *misfit { return c.fail("the schema allows no value here") }}
	case len(keywords) > 0 && all.left >= 0:
		all.rules[identity(keywords)] = r
		all.queue = append(all.queue, &ruleBuilder{all, r, keywords, s.draft})
	}
	return r
}

// ruleBuilder makes the checks of one rule. They must not keep it, because it has the whole documents.
type ruleBuilder struct {
	all      *ruleCompiler
	rule     *rule
	keywords jsonObject
	draft    draft
}

func (b *ruleBuilder) build() {
	if b.addReference() && b.draft < draft2019 { // these drafts ignore the other keywords
		return
	}
	b.addType()
	b.addValues()
	b.addNumbers()
	b.addSizes()
	b.addPattern()
	b.addCombinations()
	b.addConditions()
	b.addRequired()
	b.addProperties()
	b.addDependencies()
	b.addItems()
	b.addContains()
	b.addUnevaluated()
}

func (b *ruleBuilder) add(c check) { b.rule.checks = append(b.rule.checks, c) }

// addFor adds a check that only applies to one type of value.
func addFor[T any](b *ruleBuilder, typed func(*comparison, T, *evaluated) *misfit) {
	b.add(func(c *comparison, value any, seen *evaluated) *misfit {
		if v, is := value.(T); is {
			return typed(c, v, seen)
		}
		return nil
	})
}

func (b *ruleBuilder) addSkip(why error) {
	b.add(func(c *comparison, _ any, seen *evaluated) *misfit { return c.skip(why, seen) })
}

// argument returns nil if the schema or its draft lacks a keyword.
func (b *ruleBuilder) argument(keyword string, since draft) any {
	if b.draft < since {
		return nil
	}
	return b.keywords[keyword]
}

// sub returns nil for nil.
func (b *ruleBuilder) sub(schema any) *rule {
	if schema == nil {
		return nil
	}
	return b.all.ruleFor(subschema{schema, b.draft})
}

func (b *ruleBuilder) subs(list any) (rules []*rule) {
	schemas, _ := list.([]any)
	for _, one := range schemas {
		rules = append(rules, b.all.ruleFor(subschema{one, b.draft}))
	}
	return rules
}

func texts(list any) (all []string) {
	items, _ := list.([]any)
	for _, item := range items {
		if text, is := item.(string); is {
			all = append(all, text)
		}
	}
	return all
}

func (b *ruleBuilder) addReference() (has bool) {
	for _, keyword := range []string{"$dynamicRef", "$recursiveRef"} {
		if b.argument(keyword, draft2019) != nil {
			b.addSkip(fmt.Errorf("%s is not supported", keyword))
		}
	}
	ref, has := b.keywords["$ref"].(string)
	if !has {
		return false
	}
	target, found := b.all.documents.target(b.keywords, ref)
	if !found {
		b.addSkip(fmt.Errorf("the reference %.100q cannot be followed", ref))
		return true
	}
	r := b.all.ruleFor(target)
	b.add(func(c *comparison, value any, seen *evaluated) *misfit { return c.apply(r, value, seen) })
	return true
}

func (b *ruleBuilder) addType() {
	given := b.keywords["type"]
	names := slices.Compact(slices.Sorted(slices.Values(append(texts(given), texts([]any{given})...))))
	if len(names) == 0 {
		return
	}
	for _, name := range names {
		if !slices.Contains([]string{"null", "boolean", "integer", "number", "string", "array", "object"}, name) {
			b.addSkip(fmt.Errorf("the type %.100q is not known", name))
			return
		}
	}
	b.add(func(c *comparison, value any, _ *evaluated) *misfit {
		has := "null"
		switch v := value.(type) {
		case bool:
			has = "boolean"
		case string:
			has = "string"
		case []any:
			has = "array"
		case jsonObject:
			has = "object"
		case json.Number:
			if has = "number"; !slices.Contains(names, has) && c.number(v).isInteger() {
				has = "integer"
			}
		}
		if slices.Contains(names, has) {
			return nil
		}
		return c.fail("type: the value has type %q, want %q", has, given)
	})
}

func (b *ruleBuilder) addValues() {
	allow := func(keyword string, values []any) {
		keys := map[string]bool{}
		run := comparison{left: maxSteps}
		for _, value := range values {
			keys[string(run.appendKey(nil, value))] = true
		}
		if b.all.left -= (maxSteps - run.left) / 20; run.stopped != nil { // references can make one value part of many
			b.all.left = -1
		}
		b.add(func(c *comparison, value any, _ *evaluated) *misfit {
			if keys[string(c.appendKey(nil, value))] {
				return nil
			}
			return c.fail("%s: the schema does not allow the value %v", keyword, value)
		})
	}
	if values, has := b.keywords["enum"].([]any); has {
		allow("enum", values)
	}
	if value, has := b.keywords["const"]; has && b.draft >= draft6 {
		allow("const", []any{value})
	}
}

func (b *ruleBuilder) addNumbers() {
	// wrong is the result of comparing a value that is past the limit with it.
	bound := func(keyword string, wrong int, exclusive bool, relation string) {
		given, has := b.keywords[keyword].(json.Number)
		if !has {
			return
		}
		limit := parseNumber(given)
		if exclusive {
			relation += " or equal to"
		}
		addFor(b, func(c *comparison, value json.Number, _ *evaluated) *misfit {
			if order := c.number(value).compare(limit); order == wrong || order == 0 && exclusive {
				return c.fail("%s: %s is %s %s", keyword, value, relation, given)
			}
			return nil
		})
	}
	bound("minimum", -1, b.keywords["exclusiveMinimum"] == true, "less than") // a boolean in draft 4
	bound("maximum", 1, b.keywords["exclusiveMaximum"] == true, "greater than")
	bound("exclusiveMinimum", -1, true, "less than")
	bound("exclusiveMaximum", 1, true, "greater than")

	given, _ := b.keywords["multipleOf"].(json.Number)
	if divisor := parseNumber(given); divisor.sign > 0 {
		addFor(b, func(c *comparison, value json.Number, _ *evaluated) *misfit {
			digits := min(len(value)+len(given), 1<<15)
			if c.spend(8+digits+digits*digits/64) && !c.number(value).isMultipleOf(divisor) {
				return c.fail("multipleOf: %s is not a multiple of %s", value, given)
			}
			return nil
		})
	}
}

// count returns the argument of a keyword that takes a count.
func (b *ruleBuilder) count(keyword string, since draft) (n float64, has bool) {
	given, has := b.argument(keyword, since).(json.Number)
	n, _ = strconv.ParseFloat(string(given), 64)
	return n, has
}

func addSize[T any](b *ruleBuilder, of, unit string, size func(*comparison, T) int) {
	least, hasLeast := b.count("min"+of, draft4)
	most, hasMost := b.count("max"+of, draft4)
	if !hasLeast && !hasMost {
		return
	}
	addFor(b, func(c *comparison, value T, _ *evaluated) *misfit {
		switch n := size(c, value); {
		case float64(n) < least:
			return c.fail("min%s: the value has %d %s, fewer than %.0f", of, n, unit, least)
		case hasMost && float64(n) > most:
			return c.fail("max%s: the value has %d %s, more than %.0f", of, n, unit, most)
		}
		return nil
	})
}

func (b *ruleBuilder) addSizes() {
	addSize(b, "Length", "characters", func(c *comparison, text string) int {
		c.spend(len(text) / 16)
		return utf8.RuneCountInString(text)
	})
	addSize(b, "Items", "items", func(_ *comparison, items []any) int { return len(items) })
	addSize(b, "Properties", "properties", func(_ *comparison, members jsonObject) int { return len(members) })
}

func (b *ruleBuilder) addPattern() {
	given, has := b.keywords["pattern"].(string)
	if !has {
		return
	}
	p, err := compilePattern(given, &b.all.patterns)
	addFor(b, func(c *comparison, text string, _ *evaluated) *misfit {
		switch {
		case err != nil:
			return c.skip(err, nil)
		case !c.matches(p, text):
			return c.fail("pattern: %.100q does not match regular expression %q", text, given)
		}
		return nil
	})
}

func (b *ruleBuilder) addCombinations() {
	for _, r := range b.subs(b.keywords["allOf"]) {
		b.add(func(c *comparison, value any, seen *evaluated) *misfit { return c.apply(r, value, seen) })
	}
	if rules := b.subs(b.keywords["anyOf"]); rules != nil {
		b.add(func(c *comparison, value any, seen *evaluated) *misfit {
			fits := false
			for i := 0; i < len(rules) && (!fits || seen != nil); i++ {
				fits = c.apply(rules[i], value, seen) == nil || fits
			}
			if fits {
				return nil
			}
			return c.fail("anyOf: the value fits none of %d alternatives", len(rules))
		})
	}
	if rules := b.subs(b.keywords["oneOf"]); rules != nil {
		b.add(func(c *comparison, value any, seen *evaluated) *misfit {
			fitting := 0
			for _, r := range rules {
				if c.decides(r, value, seen) {
					fitting++
				}
			}
			if fitting == 1 {
				return nil
			}
			return c.fail("oneOf: the value fits %d of %d alternatives", fitting, len(rules))
		})
	}
}

func (b *ruleBuilder) addConditions() {
	if r := b.sub(b.keywords["not"]); r != nil {
		b.add(func(c *comparison, value any, _ *evaluated) *misfit {
			if c.decides(r, value, nil) {
				return c.fail("not: the value fits a schema that it must not fit")
			}
			return nil
		})
	}
	if condition := b.sub(b.argument("if", draft7)); condition != nil {
		then, otherwise := b.sub(b.keywords["then"]), b.sub(b.keywords["else"])
		b.add(func(c *comparison, value any, seen *evaluated) *misfit {
			r := otherwise
			if c.decides(condition, value, seen) {
				r = then
			}
			if r == nil {
				return nil
			}
			return c.apply(r, value, seen)
		})
	}
}

func (c *comparison) require(keyword string, names []string, members jsonObject) *misfit {
	var missing []string
	for _, name := range names {
		if _, has := members[name]; c.spend(1+len(name)/16) && !has {
			missing = append(missing, name)
		}
	}
	if missing == nil {
		return nil
	}
	return c.fail("%s: missing properties: %q", keyword, missing)
}

func (b *ruleBuilder) addRequired() {
	if names := texts(b.keywords["required"]); names != nil {
		addFor(b, func(c *comparison, members jsonObject, _ *evaluated) *misfit {
			return c.require("required", names, members)
		})
	}
}

func (b *ruleBuilder) addProperties() {
	if r := b.sub(b.argument("propertyNames", draft6)); r != nil {
		addFor(b, func(c *comparison, members jsonObject, _ *evaluated) *misfit {
			for _, name := range c.names(members) {
				if c.apply(r, name, nil) != nil {
					return c.fail("propertyNames: the schema does not allow the name %.100q", name)
				}
			}
			return nil
		})
	}
	declared := map[string]*rule{}
	properties, _ := b.keywords["properties"].(jsonObject)
	for name, schema := range properties {
		declared[name] = b.sub(schema)
	}
	type patternRule struct {
		pattern *pattern
		rule    *rule
	}
	var byPattern []patternRule
	var unusable error // then nobody knows which properties are additional
	patterns, _ := b.keywords["patternProperties"].(jsonObject)
	for _, text := range slices.Sorted(maps.Keys(patterns)) {
		if p, err := compilePattern(text, &b.all.patterns); err != nil {
			unusable = err
		} else {
			byPattern = append(byPattern, patternRule{p, b.all.ruleFor(subschema{patterns[text], b.draft})})
		}
	}
	additional := b.sub(b.keywords["additionalProperties"])
	if len(declared) == 0 && len(patterns) == 0 && additional == nil {
		return
	}
	addFor(b, func(c *comparison, members jsonObject, seen *evaluated) *misfit {
		for _, name := range c.names(members) {
			var rules []*rule
			if r := declared[name]; r != nil {
				rules = append(rules, r)
			}
			for i := 0; i < len(byPattern) && c.stopped == nil; i++ {
				if c.matches(byPattern[i].pattern, name) {
					rules = append(rules, byPattern[i].rule)
				}
			}
			if unusable != nil {
				c.skip(unusable, seen)
			} else if rules == nil && additional != nil {
				rules = append(rules, additional)
			}
			for _, r := range rules {
				if differs := c.applyAt(name, r, members[name], seen); differs != nil {
					return differs
				}
			}
		}
		return nil
	})
}

func (b *ruleBuilder) addDependencies() {
	for _, keyword := range []string{"dependencies", "dependentRequired", "dependentSchemas"} {
		byName, _ := b.keywords[keyword].(jsonObject)
		if keyword != "dependencies" && b.draft < draft2019 {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(byName)) {
			r, names := b.all.ruleFor(subschema{byName[name], b.draft}), texts(byName[name])
			addFor(b, func(c *comparison, members jsonObject, seen *evaluated) *misfit {
				if _, has := members[name]; !c.spend(len(name)/16) || !has {
					return nil
				}
				if names != nil {
					return c.require(keyword, names, members)
				}
				return c.apply(r, members, seen)
			})
		}
	}
}

func (b *ruleBuilder) addItems() {
	first, others := b.argument("prefixItems", draft2020), b.keywords["items"]
	if _, isTuple := others.([]any); isTuple {
		first, others = others, b.keywords["additionalItems"]
	}
	if prefix, rest := b.subs(first), b.sub(others); prefix != nil || rest != nil {
		addFor(b, func(c *comparison, items []any, seen *evaluated) (differs *misfit) {
			for i := 0; i < len(items) && differs == nil && c.stopped == nil; i++ {
				r := rest
				if i < len(prefix) {
					r = prefix[i]
				} else if r == nil {
					break
				}
				differs = c.applyAt(i, r, items[i], seen)
			}
			return differs
		})
	}
	if b.keywords["uniqueItems"] == true {
		addFor(b, func(c *comparison, items []any, _ *evaluated) *misfit {
			places := map[string]int{}
			for i := 0; i < len(items) && c.spend(2); i++ {
				key := string(c.appendKey(nil, items[i]))
				if before, has := places[key]; has {
					return c.fail("uniqueItems: array items %d and %d are equal", before, i)
				}
				places[key] = i
			}
			return nil
		})
	}
}

func (b *ruleBuilder) addContains() {
	r := b.sub(b.argument("contains", draft6))
	if r == nil {
		return
	}
	least, hasLeast := b.count("minContains", draft2019)
	most, hasMost := b.count("maxContains", draft2019)
	if !hasLeast {
		least = 1
	}
	addFor(b, func(c *comparison, items []any, seen *evaluated) *misfit {
		n := 0.0
		for i := 0; i < len(items) && c.stopped == nil; i++ {
			if c.decides(r, items[i], nil) {
				if n++; seen != nil {
					seen.steps = append(seen.steps, i)
				}
			}
		}
		if n < least || hasMost && n > most {
			return c.fail("contains: %.0f items fit, which the schema does not allow", n)
		}
		return nil
	})
}

// addUnevaluated must come last, because its checks ask what the others have evaluated.
func (b *ruleBuilder) addUnevaluated() {
	if r := b.sub(b.argument("unevaluatedProperties", draft2019)); r != nil {
		b.rule.needsEvaluated = true
		addFor(b, func(c *comparison, members jsonObject, seen *evaluated) *misfit {
			names := c.names(members)
			return c.applyToRest(r, len(names), func(i int) (step, value any) { return names[i], members[names[i]] }, seen)
		})
	}
	if r := b.sub(b.argument("unevaluatedItems", draft2019)); r != nil {
		b.rule.needsEvaluated = true
		addFor(b, func(c *comparison, items []any, seen *evaluated) *misfit {
			return c.applyToRest(r, len(items), func(i int) (step, value any) { return i, items[i] }, seen)
		})
	}
}

// applyToRest applies a rule to those of n members or items that are not evaluated yet.
func (c *comparison) applyToRest(r *rule, n int, at func(int) (step, value any), seen *evaluated) (differs *misfit) {
	if seen.all {
		return nil
	}
	done := map[any]bool{}
	for _, step := range seen.steps {
		name, _ := step.(string)
		if !c.spend(2 + len(name)/16) {
			return nil
		}
		done[step] = true
	}
	for i := 0; i < n && differs == nil && c.spend(1); i++ {
		if step, value := at(i); !done[step] {
			differs = c.applyAt(step, r, value, nil)
		}
	}
	seen.all = true
	return differs
}
