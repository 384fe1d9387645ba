package admin

import (
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// configList has the values of one resource, as a response lists them.
type configList []kmsg.DescribeConfigsResponseResourceConfig

func (l configList) byName() ConfigValues {
	values := make(ConfigValues, len(l))
	for _, c := range l {
		values[c.Name] = ConfigValue(c)
	}
	return values
}

// sharedValues stores each distinct configuration once, by its hash. That saves memory, because most topics of a large cluster
// have the same few configurations.
type sharedValues map[[sha256.Size]byte]ConfigValues

// of returns the values of a list by name. Equal lists get the same map, so the caller must not change it. of sorts the list.
func (s sharedValues) of(l configList) ConfigValues {
	slices.SortFunc(l, func(a, b kmsg.DescribeConfigsResponseResourceConfig) int { return strings.Compare(a.Name, b.Name) })
	// To get bytes to hash, encode the list as a response. No single version has all fields: only version 0 has IsDefault. So
	// encode it in version 0, and append its encoding in the newest version.
	resp := kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{{Configs: l}}}
	encoded := resp.AppendTo(nil)
	resp.Version = resp.MaxVersion()
	encoded = resp.AppendTo(encoded)
	if encoded == nil { // a value is too long for kmsg
		return l.byName()
	}
	key := sha256.Sum256(encoded)
	if s[key] == nil {
		s[key] = l.byName()
	}
	return s[key]
}
