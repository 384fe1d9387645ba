package schemas

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// This file finds the target of a $ref in a JSON Schema. A $ref has the form "address#fragment". The address names a
// resource: a document, or a part of one that has its own $id. The fragment is a JSON pointer into that resource, such as
// "/$defs/item", or the name of an anchor in it.
//
// In the schema registry, a schema can list other documents that it needs: its "referenced documents". newDocuments indexes the
// resources and anchors of the schema and of these documents. The method target can then look up each $ref.

// draft is a version of JSON Schema. Later ones are greater.
type draft int

const (
	draft4    draft = 4
	draft6    draft = 6
	draft7    draft = 7
	draft2019 draft = 2019
	draft2020 draft = 2020
)

// draftOf returns the draft that a document names, or else the given one. $schema is a URL with a part such as "draft-07/"
// or "draft/2020-12".
func draftOf(document any, otherwise draft) draft {
	keywords, _ := document.(jsonObject)
	name, _ := keywords["$schema"].(string)
	for _, d := range []draft{draft4, draft6, draft7, draft2019, draft2020} {
		if strings.Contains(name, fmt.Sprintf("draft-0%d/", d)) || strings.Contains(name, fmt.Sprintf("draft/%d-", d)) {
			return d
		}
	}
	return otherwise
}

// subschema is a part of a document, with the draft that applies to it.
type subschema struct {
	value any
	draft draft
}

// identity returns a value that identifies one object of parsed JSON, for use as a map key.
func identity(o jsonObject) uintptr { return reflect.ValueOf(o).Pointer() }

// resource is a document, or a part of it with an id of its own. Each $ref in it is relative to the resource's address.
type resource struct {
	subschema
	address *url.URL
	anchors map[string]subschema
}

// documents finds the targets of $ref in a schema and its referenced documents. It never loads a URL.
type documents struct {
	root      subschema            // the schema itself
	byName    map[string]*resource // by the name under which the registry lists the document
	byAddress map[string]*resource
	enclosing map[uintptr]*resource // the resource of each object with a $ref, by the object's identity
	// budget limits the work that a hostile schema can cause. Each address that is built or compared uses up
	// some of it, roughly one unit for each byte. Below 0, the schema counts as too large.
	budget int
}

var errSchemaSize = errors.New("the schema is too large")

// newDocuments parses and indexes the sources. The last one is the schema itself, and has no name. It is read first, because
// its draft is the default for the others.
func newDocuments(sources []schemaText) (*documents, error) {
	d := &documents{
		byName:    map[string]*resource{},
		byAddress: map[string]*resource{},
		enclosing: map[uintptr]*resource{},
		budget:    16 * maxSchema,
	}
	d.root.draft = draft7 // as registries assume
	for _, s := range slices.Backward(sources) {
		if depth, _ := measureJSON([]byte(s.text)); depth > maxDepth {
			return nil, errors.New("the schema is nested more than 100 levels deep")
		}
		value, err := parseJSON(s.text)
		if err != nil {
			return nil, fmt.Errorf("the schema is no JSON: %w", err)
		}
		// A document has no URL until its $id gives it one. Relative addresses need a base, so it gets a made-up one.
		r := &resource{subschema: subschema{value, draftOf(value, d.root.draft)}, address: &url.URL{Scheme: "registry", Path: "/"}}
		if s.name == "" { // the schema itself
			d.root = r.subschema
		} else if address := d.resolve(r, s.name); address != nil { // a referenced document's name serves as its address
			r.address = address
		}
		d.byName[s.name] = r
		d.register(r)
		d.index(value, r)
		if d.budget < 0 {
			return nil, errSchemaSize
		}
	}
	return d, nil
}

// resolve makes an address absolute. It returns nil if the address is no URL or too long, or if d.budget is used up.
func (d *documents) resolve(base *resource, address string) *url.URL {
	const costPerURL, maxAddress = 100, 4 * maxName
	d.budget -= costPerURL + len(address) + len(base.address.String())
	if d.budget < 0 || len(address) > maxAddress {
		return nil
	}
	resolved, _ := base.address.Parse(address)
	return resolved
}

// register makes a resource known under its address. If two have the same address, the first one keeps it.
func (d *documents) register(r *resource) {
	if address := r.address.String(); d.byAddress[address] == nil {
		d.byAddress[address] = r
	}
}

// index records the ids and anchors in a JSON value and in all values below it. outer is the resource that contains the value. A
// $ref may point at any object, so index also looks into unknown keywords.
func (d *documents) index(value any, outer *resource) {
	items, _ := value.([]any)
	for _, item := range items {
		d.index(item, outer)
	}
	keywords, _ := value.(jsonObject)
	if len(keywords) == 0 || d.budget < 0 {
		return
	}
	id, _ := keywords["$id"].(string)
	if outer.draft == draft4 && id == "" { // draft 4 spells the keyword without $
		id, _ = keywords["id"].(string)
	}
	address, anchor, _ := strings.Cut(id, "#") // older drafts declare an anchor as the fragment of an id
	r := d.enterResource(keywords, address, outer)
	for _, declared := range []any{anchor, keywords["$anchor"], keywords["$dynamicAnchor"]} {
		if name, _ := declared.(string); name != "" {
			put(&r.anchors, name, subschema{value, r.draft}) // makes the map if it is nil
		}
	}
	if keywords["$ref"] != nil {
		d.enclosing[identity(keywords)] = r
	}
	for _, name := range slices.Sorted(maps.Keys(keywords)) {
		d.index(keywords[name], r)
	}
}

// enterResource returns the resource to which an object inside outer belongs. address is from the object's id, and may be "". An
// id in the root object of outer changes the address of outer. An id further down begins a new resource.
func (d *documents) enterResource(keywords jsonObject, address string, outer *resource) *resource {
	outerRoot, _ := outer.value.(jsonObject)
	isRoot := identity(outerRoot) == identity(keywords)
	// Older drafts ignore an id that stands beside a $ref. In the root object, it is accepted all the same.
	idIsIgnored := !isRoot && keywords["$ref"] != nil && outer.draft < draft2019
	if address == "" || idIsIgnored {
		return outer
	}
	absolute := d.resolve(outer, address)
	if absolute == nil {
		return outer
	}
	if isRoot {
		outer.address = absolute
		d.register(outer)
		return outer
	}
	inner := &resource{subschema: subschema{keywords, draftOf(keywords, outer.draft)}, address: absolute}
	d.register(inner)
	return inner
}

// target returns what the $ref of an object names.
func (d *documents) target(keywords jsonObject, ref string) (_ subschema, found bool) {
	address, escapedFragment, _ := strings.Cut(ref, "#")
	r := d.enclosing[identity(keywords)]
	if address != "" {
		r = d.resourceAt(r, address)
	}
	fragment, err := url.PathUnescape(escapedFragment)
	if r == nil || err != nil {
		return subschema{}, false
	}
	isAnchor := fragment != "" && fragment[0] != '/' // otherwise it is a JSON pointer
	if isAnchor {
		s, found := r.anchors[fragment]
		return s, found
	}
	value := follow(r.value, fragment)
	// Like Confluent's registry, also try "definitions", the older name of "$defs".
	if name, isDefinition := strings.CutPrefix(fragment, "/$defs/"); value == nil && isDefinition {
		value = follow(r.value, "/definitions/"+name)
	}
	return subschema{value, r.draft}, value != nil
}

// resourceAt returns the resource that an address names, or nil. Schemas rarely state their own address, so there are two
// fallbacks: the document that has this name in the registry, and then a document whose name or address ends in "/" + address.
func (d *documents) resourceAt(from *resource, address string) *resource {
	if d.budget < 0 {
		return nil
	}
	if resolved := d.resolve(from, address); resolved != nil && d.byAddress[resolved.String()] != nil {
		return d.byAddress[resolved.String()]
	}
	if r := d.byName[address]; r != nil {
		return r
	}
	const costPerComparison = 10
	d.budget -= costPerComparison * len(d.byName)
	end := "/" + address
	for _, name := range slices.Sorted(maps.Keys(d.byName)) {
		if r := d.byName[name]; strings.HasSuffix(name, end) || strings.HasSuffix(r.address.Path, end) {
			return r
		}
	}
	return nil
}

// follow returns the value at a JSON pointer, such as "/items/0", or nil. Each step is a key of an object or an index of an
// array. In a key, "~1" stands for "/", and "~0" for "~".
func follow(value any, pointer string) any {
	for _, step := range strings.Split(pointer, "/")[1:] {
		switch container := value.(type) {
		case jsonObject:
			key := strings.ReplaceAll(strings.ReplaceAll(step, "~1", "/"), "~0", "~")
			value = container[key]
		case []any:
			i, err := strconv.Atoi(step)
			if err != nil || i < 0 || i >= len(container) {
				return nil
			}
			value = container[i]
		default:
			return nil
		}
	}
	return value
}
