package admin

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/security/acl"
)

// Describe returns a text such as "allow User:alice Read on topic orders".
func (a ACL) Describe() string {
	line := fmt.Sprintf("%s %s %v on %s", strings.ToLower(a.Permission), quoteName(a.Principal), a.Binding().Operation, a.Resource())
	if a.Host != acl.Any {
		line += " from " + quoteName(a.Host)
	}
	return line
}

// Resource returns a text such as "topic prefix orders". Different resources have different texts.
func (a ACL) Resource() string {
	b := a.Binding()
	kind := ResourceTypeName(b.Type)
	if b.Kind == acl.Prefixed {
		kind += " prefix"
	}
	return kind + " " + quoteName(b.Name)
}

// ResourceTypeName returns a name such as "topic" or "transactionalId".
func ResourceTypeName(t acl.ResourceType) string {
	name := t.String()
	return strings.ToLower(name[:1]) + name[1:]
}

// quoteName puts a name in quotes unless it is one plain word.
func quoteName(name string) string {
	if name == "" || strings.ContainsAny(name, ` "`) {
		return strconv.Quote(name)
	}
	return name
}
