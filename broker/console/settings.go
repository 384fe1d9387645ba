package console

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// settings is the configuration of a topic or a broker.
type settings struct {
	Changed  []setting // those that are not the default
	Defaults []setting
}

// setting is one property.
type setting struct {
	Name   string
	Value  string
	Hidden bool   // it is a password
	Hint   string // what the number means, such as 7 days
	Source string
	// Instead is what would apply without the topmost source. It is "" if there is nothing else.
	Instead string
}

var sources = map[kmsg.ConfigSource]string{
	kmsg.ConfigSourceDynamicTopicConfig:         "This topic",
	kmsg.ConfigSourceDynamicBrokerConfig:        "This broker, while it runs",
	kmsg.ConfigSourceDynamicDefaultBrokerConfig: "All brokers, while they run",
	kmsg.ConfigSourceStaticBrokerConfig:         "File of the broker",
	kmsg.ConfigSourceDefaultConfig:              "Default",
}

func newSettings(all []kmsg.DescribeConfigsResponseResourceConfig) *settings {
	s := &settings{}
	for _, c := range all {
		one := setting{Name: c.Name, Hidden: c.IsSensitive, Source: cmp.Or(sources[c.Source], "Unknown")}
		if c.Value != nil {
			one.Value, one.Hint = *c.Value, hint(c.Name, *c.Value)
		}
		if len(c.ConfigSynonyms) > 1 && !c.IsSensitive {
			if next := c.ConfigSynonyms[1]; next.Value != nil && *next.Value != one.Value {
				one.Instead = *next.Value
				if next.Name != one.Name {
					one.Instead = next.Name + "=" + one.Instead // perhaps in another unit
				}
			}
		}
		if c.Source == kmsg.ConfigSourceDefaultConfig {
			s.Defaults = append(s.Defaults, one)
		} else {
			s.Changed = append(s.Changed, one)
		}
	}
	for _, part := range [][]setting{s.Changed, s.Defaults} {
		slices.SortFunc(part, func(a, b setting) int { return strings.Compare(a.Name, b.Name) })
	}
	return s
}

// only keeps the settings whose name or value contains a text.
func (s *settings) only(text string) {
	text = strings.ToLower(text)
	other := func(one setting) bool {
		return !strings.Contains(strings.ToLower(one.Name), text) && !strings.Contains(strings.ToLower(one.Value), text)
	}
	s.Changed, s.Defaults = slices.DeleteFunc(s.Changed, other), slices.DeleteFunc(s.Defaults, other)
}

// hint says what a number means, if the name of its property tells the unit.
func hint(name, value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		return ""
	}
	unit := map[string]time.Duration{"ms": time.Millisecond, "seconds": time.Second, "minutes": time.Minute, "hours": time.Hour}[name[strings.LastIndexByte(name, '.')+1:]]
	size := strings.HasSuffix(name, ".bytes") || strings.HasSuffix(name, ".size") && strings.Contains(name, "buffer")
	switch {
	case unit == 0 && !size:
		return ""
	case n == math.MaxInt64, n == -1 && strings.Contains(name, "retention"):
		return "no limit"
	case size && n >= 1024:
		return formatBytes(n)
	case unit != 0 && n > 0 && n < math.MaxInt64/int64(unit) && (unit != time.Millisecond || n >= 1000):
		return formatDuration(time.Duration(n) * unit)
	}
	return ""
}

// readSettings returns the configuration of a topic or a broker, or nil and a note that says why it is missing.
func readSettings(ctx context.Context, from *kgo.Broker, kind kmsg.ConfigResourceType, name string) (*settings, []string) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms = true
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
	resp, err := from.RetriableRequest(ctx, req)
	if err != nil {
		return nil, []string{"The configuration is missing: " + explain(err) + "."}
	}
	found := resp.(*kmsg.DescribeConfigsResponse).Resources
	if len(found) != 1 {
		return nil, []string{"The configuration is missing: the broker did not send it."}
	}
	if message := found[0].ErrorMessage; found[0].ErrorCode == kerr.RequestTimedOut.Code && message != nil && *message != "" {
		return nil, []string{"The configuration is missing. " + sentence(strings.TrimSuffix(*message, "."))} // it says what the broker lacks
	}
	if err := kerr.ErrorForCode(found[0].ErrorCode); err != nil {
		return nil, []string{"The configuration is missing: " + explain(err) + "."}
	}
	return newSettings(found[0].Configs), nil
}
