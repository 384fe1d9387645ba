package admin

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

// ValueError means that a time or a size cannot be read.
type ValueError struct {
	Name, Value string
	Takes       string // such as "bytes, or a size such as 500MB or 10GiB"
}

func (e *ValueError) Error() string {
	return fmt.Sprintf("%s takes %s, not %.100q", e.Name, e.Takes, e.Value)
}

// ParseValue returns the value of a setting as brokers take it: 7d becomes milliseconds, and 10GiB becomes bytes. A list
// of times may have a unit in each item. Other values stay as they are, and so do those of settings that this release does not
// know. The error is a [*ValueError].
func ParseValue(name, value string) (string, error) {
	u := unitOf(name)
	if u == nil || strings.Contains(value, "${") { // ${...} refers to a config provider, which only the broker can resolve
		return value, nil
	}
	items := []string{value}
	listsAllowed := ruleconfig.IsSetting(name) && strings.HasSuffix(name, "."+ruleconfig.Values)
	if groupconfig.IsList(name) || name == relayconfig.CheckBackoffMS || listsAllowed { // these settings take a list
		items = strings.Split(value, ",")
	}
	for i, item := range items {
		item = strings.TrimSpace(item)
		if item == "" {
			items[i] = ""
			continue
		}
		n, ok := u.number(item)
		if !ok {
			return "", &ValueError{Name: name, Value: value, Takes: u.takes}
		}
		items[i] = n
	}
	return strings.Join(items, ","), nil
}

// ParseValues calls [ParseValue] for each property.
func ParseValues(written []Property) ([]Property, error) {
	parsed := slices.Clone(written)
	for i, p := range written {
		value, err := ParseValue(p.Name, p.Value)
		if err != nil {
			return nil, err
		}
		parsed[i].Value = value
	}
	return parsed, nil
}

// ValueHelp says what a setting takes, if its values can have a unit. Otherwise it returns "".
func ValueHelp(name string) string {
	u := unitOf(name)
	if u == nil {
		return ""
	}
	return u.takes
}

type unit struct {
	takes string // says which values are accepted, for errors and help
	parse func(written string) (n int64, ok bool)
}

var (
	milliseconds = &unit{"milliseconds, or a span such as 90s, 5m, 12h or 7d", parseMilliseconds}
	byteCount    = &unit{"bytes, or a size such as 500MB or 10GiB", text.ParseBytes}
	byteRate     = &unit{"bytes a second, or a size such as 50MB", text.ParseByteRate}
)

// number reads a number with or without a unit, and returns it as a plain decimal number.
func (u *unit) number(written string) (string, bool) {
	n, err := strconv.ParseInt(written, 10, 64)
	if err == nil {
		return strconv.FormatInt(n, 10), true
	}
	if strings.Trim(written, "0123456789.eE+-") == "" { // it has no unit, but is no int64 either: 1.5, or more than 64 bits
		return "", false
	}
	n, ok := u.parse(written)
	return strconv.FormatInt(n, 10), ok
}

// parseMilliseconds reads a span such as 5m. It refuses fractions of a millisecond.
func parseMilliseconds(written string) (int64, bool) {
	span, err := timetext.ParseSpan(written)
	return span.Milliseconds(), err == nil && span%time.Millisecond == 0
}

// unitOf returns the unit of a setting. It returns nil for an unknown setting, because a plugin may read its own settings
// differently.
func unitOf(name string) *unit {
	if bounded := boundedSetting(name); bounded != "" {
		return unitOf(bounded)
	}
	known := config.IsTopicConfig(name) || config.IsBrokerConfig(name) || groupconfig.IsSetting(name)
	switch {
	case slices.Contains(diagnose.ThrottleRates, name):
		return byteRate
	case !known:
		return nil
	case strings.HasPrefix(name, relayconfig.RoutePrefix):
		// The name of such a setting ends with the name of a topic, which could happen to end in ".ms" or ".bytes".
		return nil
	case strings.HasSuffix(name, ".ms"):
		return milliseconds
	case strings.HasSuffix(name, ".bytes"), strings.HasSuffix(name, ".buffer.size"):
		return byteCount
	case name == "log.cleaner.io.max.bytes.per.second":
		return nil // this rate is a floating-point number, so it is left as it is
	case strings.HasSuffix(name, ".bytes.per.second"):
		return byteRate
	}
	return nil
}

// boundedSetting returns the topic setting that a setting of a rule for topics limits, or "". Such a name ends with the topic setting
// and one more word, the kind of limit.
func boundedSetting(name string) string {
	_, key := ruleconfig.Split(name)
	bound, isOfSetting := strings.CutPrefix(key, ruleconfig.ConfigPrefix)
	dot := strings.LastIndexByte(bound, '.')
	if !ruleconfig.IsSetting(name) || !isOfSetting || dot < 0 {
		return ""
	}
	return bound[:dot]
}
