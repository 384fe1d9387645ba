package cmdline

import (
	"regexp"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
)

// nextProperty matches a comma that is followed by "name=".
var nextProperty = regexp.MustCompile(`,\s*([A-Za-z][A-Za-z0-9._-]*)=`)

// propertyEnd returns the index of the comma after the first property of a text, or −1 if there is only one property.
// A comma ends a property if "name=" follows it: "a=x,y,b=z" has the properties "a=x,y" and "b=z". There are two exceptions:
//
//   - A comma inside brackets belongs to the value, as in "a=[x,b=z]".
//   - The value of a route is a condition, which may itself contain ",name=". That value ends only before a name that looks like a
//     setting: a known one, or any name with a dot.
func propertyEnd(text string) int {
	name, value, _ := strings.Cut(text, "=")
	bracketed := strings.HasPrefix(value, "[") && strings.Contains(value, "]")
	isRoute := strings.HasPrefix(strings.TrimSpace(name), relayconfig.RoutePrefix)
	for _, match := range nextProperty.FindAllStringSubmatchIndex(text, -1) {
		comma := match[0]
		nextName := text[match[2]:match[3]]
		inBrackets := bracketed && !strings.Contains(text[:comma], "]")
		inCondition := isRoute && !strings.Contains(nextName, ".") && !config.IsTopicConfig(nextName)
		if !inBrackets && !inCondition {
			return comma
		}
	}
	return -1
}

// ParseProperties reads flags such as --config cleanup.policy=compact,delete. As with Kafka's tools, one flag can
// have several properties, with commas between them, and lists may be in brackets.
func ParseProperties(flag string, texts []string) (all []admin.Property, err error) {
	for _, text := range texts {
		for text != "" {
			one, rest := text, ""
			if end := propertyEnd(text); end >= 0 {
				one = text[:end]
				rest = strings.TrimSpace(text[end+1:])
			}
			name, value, found := strings.Cut(one, "=")
			name = strings.TrimSpace(name)
			if !found || name == "" {
				return nil, exit.Usagef("--%s %q is not accepted; it takes name=value", flag, one)
			}
			if isInBrackets(name, value) {
				value = value[1 : len(value)-1]
			}
			if admin.HasProperty(all, name) {
				return nil, exit.Usagef("--%s has %s twice", flag, name)
			}
			all = append(all, admin.Property{Name: name, Value: value})
			text = rest
		}
	}
	return all, nil
}

// isInBrackets reports whether brackets enclose a value without belonging to it. The pattern of a rule for topics may begin and end
// with brackets of its own, as [a-z]+[0-9] does.
func isInBrackets(name, value string) bool {
	if !strings.HasPrefix(value, "[") || !strings.HasSuffix(value, "]") {
		return false
	}
	inner := value[1 : len(value)-1]
	beforeClosing, _, closesEarly := strings.Cut(inner, "]")
	beginsWithClass := closesEarly && !strings.Contains(beforeClosing, "[")
	return !ruleconfig.IsSetting(name) || !beginsWithClass
}

// CheckChange returns an error if a property is both set and deleted.
func CheckChange(set []admin.Property, remove []string) error {
	for _, p := range set {
		if slices.Contains(remove, p.Name) {
			return exit.Usagef("%s is both set and deleted", p.Name)
		}
	}
	return nil
}
