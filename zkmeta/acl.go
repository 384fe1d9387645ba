package zkmeta

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file encodes and decodes the nodes of Kafka's ACLs. After a change, the writer creates a notification that names the pattern,
// so that all brokers read its ACLs again.

// The ACLs of a pattern are in one node below one of these paths, such as /kafka-acl/Topic/orders.
const (
	LiteralACLsPath  = "/kafka-acl"
	PrefixedACLsPath = "/kafka-acl-extended/prefixed"
)

// The notifications of changed ACLs.
var (
	literalACLChanges  = ChangesNode{Path: "/kafka-acl-changes", Prefix: "acl_changes_"}
	prefixedACLChanges = ChangesNode{Path: "/kafka-acl-extended-changes", Prefix: "acl_changes_"}
)

// ACLChanges returns where changes of literal or prefixed ACLs are announced.
func ACLChanges(kind acl.PatternKind) ChangesNode {
	if kind == acl.Prefixed {
		return prefixedACLChanges
	}
	return literalACLChanges
}

func aclTypePath(kind acl.PatternKind, t acl.ResourceType) string {
	root := LiteralACLsPath
	if kind == acl.Prefixed {
		root = PrefixedACLsPath
	}
	return root + "/" + t.String()
}

func aclPath(p acl.Pattern) string { return aclTypePath(p.Kind, p.Type) + "/" + p.Name }

// ACLPatternOfPath returns the pattern whose ACLs a node has. ok is false for any other node.
func ACLPatternOfPath(path string) (p acl.Pattern, ok bool) {
	for _, kind := range []acl.PatternKind{acl.Literal, acl.Prefixed} {
		for _, t := range acl.ResourceTypes {
			if name, found := strings.CutPrefix(path, aclTypePath(kind, t)+"/"); found {
				return acl.Pattern{Type: t, Kind: kind, Name: name}, true
			}
		}
	}
	return acl.Pattern{}, false
}

type storedACL struct {
	Principal  string `json:"principal"`
	Permission string `json:"permissionType"`
	Operation  string `json:"operation"`
	Host       string `json:"host"`
}

// EncodeACLs returns the data of a node.
func EncodeACLs(entries []acl.Entry) ([]byte, error) {
	stored := make([]storedACL, len(entries))
	for i, e := range entries {
		stored[i] = storedACL{Principal: e.Principal.String(), Permission: e.Permission.String(), Operation: e.Operation.String(), Host: e.Host}
	}
	return encodeJSON(struct {
		Version int         `json:"version"`
		ACLs    []storedACL `json:"acls"`
	}{Version: 1, ACLs: stored})
}

// DecodeACLs reads a node. It returns each ACL once. As in Kafka, an unknown operation or
// permission is no error, and such an ACL has no effect.
func DecodeACLs(p acl.Pattern, data []byte) ([]acl.Entry, error) {
	if len(data) == 0 {
		return nil, nil
	}
	return decode(aclPath(p), data, readACLs)
}

func readACLs(r reader) []acl.Entry {
	r.version(1, 1)
	stored := field[[]object](r, "acls")
	entries := make([]acl.Entry, 0, len(stored))
	seen := make(map[acl.Entry]bool, len(stored))
	for _, o := range stored {
		if e := readACL(r.nested(o)); !seen[e] {
			seen[e] = true
			entries = append(entries, e)
		}
	}
	return entries
}

func readACL(r reader) (e acl.Entry) {
	name := field[string](r, "principal")
	e.Permission = acl.ParsePermission(field[string](r, "permissionType"))
	e.Operation = acl.ParseOperation(field[string](r, "operation"))
	e.Host = field[string](r, "host")
	principal, err := ParseACLPrincipal(name)
	r.fail(err)
	e.Principal = principal
	return e
}

// ParseACLPrincipal parses the principal of an ACL. Unlike protocol.ParsePrincipal, it accepts an
// empty type or name, as Kafka does.
func ParseACLPrincipal(text string) (protocol.Principal, error) {
	typeName, name, found := strings.Cut(text, ":")
	if !found {
		return protocol.Principal{}, fmt.Errorf("%q is not a principal: write it as User:name", text)
	}
	return protocol.Principal{Type: typeName, Name: name}, nil
}

// constantName returns the spelling of a name as a Java constant: TRANSACTIONAL_ID for "TransactionalId".
func constantName(name string) string {
	var b strings.Builder
	for i, c := range name {
		if i > 0 && 'A' <= c && c <= 'Z' {
			b.WriteByte('_')
		}
		b.WriteRune(c)
	}
	return strings.ToUpper(b.String())
}

// EncodeACLChange returns the data of a notification that the ACLs of a pattern have changed. Kafka has two formats: a text such
// as TOPIC:orders for literal patterns, and "extended" JSON for prefixed ones.
func EncodeACLChange(p acl.Pattern) ([]byte, error) {
	typeName := constantName(p.Type.String())
	if p.Kind == acl.Literal {
		return []byte(typeName + ":" + p.Name), nil
	}
	return encodeJSON(struct {
		Version int    `json:"version"`
		Type    string `json:"resourceType"`
		Name    string `json:"name"`
		Kind    string `json:"patternType"`
	}{Version: 1, Type: typeName, Name: p.Name, Kind: constantName(p.Kind.String())})
}

// DecodeACLChange reads a notification about literal or prefixed ACLs.
func DecodeACLChange(kind acl.PatternKind, data []byte) (p acl.Pattern, err error) {
	if kind == acl.Literal {
		p, err = decodeLiteralChange(string(data))
	} else {
		p, err = readObject(data, readExtendedChange)
	}
	isRealType := p.Type >= acl.Topic // the lower values are UnknownType and AnyType
	if err == nil && (!isRealType || p.Kind != kind) {
		err = errors.New("unknown type")
	}
	if err != nil {
		changes := ACLChanges(kind)
		return acl.Pattern{}, malformed(changes.Path+"/"+changes.Prefix, data, err)
	}
	return p, nil
}

func decodeLiteralChange(text string) (acl.Pattern, error) {
	typeName, name, found := strings.Cut(text, ":")
	if !found {
		return acl.Pattern{}, errors.New("no colon between type and name")
	}
	return acl.Pattern{Type: acl.ParseResourceType(typeName), Kind: acl.Literal, Name: name}, nil
}

func readExtendedChange(r reader) acl.Pattern {
	r.version(math.MinInt32, 1)
	return acl.Pattern{
		Type: acl.ParseResourceType(field[string](r, "resourceType")),
		Name: field[string](r, "name"),
		Kind: acl.ParsePatternKind(field[string](r, "patternType")),
	}
}
