package topicrules

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
)

// Bound limits one subject. A limit that is not set is empty.
type Bound struct {
	Subject  string // ruleconfig.Partitions, ruleconfig.Replicas, or the name of a topic setting
	Min, Max string
	Values   []string // the allowed values; for a list such as cleanup.policy, the allowed items
}

var errUnknownKey = errors.New("a rule has no such setting; it has topics, except, protect, partitions.min, partitions.max, " +
	"replicas.min, replicas.max, and config.SETTING with .min, .max or .values")

// splitBoundKey splits a key such as config.retention.ms.max into retention.ms and max.
func splitBoundKey(key string) (subject, limit string, err error) {
	dot := strings.LastIndexByte(key, '.')
	if dot < 0 {
		return "", "", errUnknownKey
	}
	subject, limit = key[:dot], key[dot+1:]
	isRange := limit == ruleconfig.Min || limit == ruleconfig.Max
	if IsCount(subject) && isRange {
		return subject, limit, nil
	}
	setting, isSetting := strings.CutPrefix(subject, ruleconfig.ConfigPrefix)
	if !isSetting || (!isRange && limit != ruleconfig.Values) {
		return "", "", errUnknownKey
	}
	if !config.IsTopicConfig(setting) {
		return "", "", fmt.Errorf("topics have no setting %.100q", setting)
	}
	if strings.HasPrefix(setting, relayconfig.Prefix) || mirrorconfig.IsTopicSetting(setting) {
		return "", "", errors.New("a rule cannot bound the settings of relay topics and mirrors")
	}
	return setting, limit, nil
}

// IsCount reports whether a subject is the partitions or the replicas, and not a setting.
func IsCount(subject string) bool {
	return subject == ruleconfig.Partitions || subject == ruleconfig.Replicas
}

func (b *Bound) set(limit, value string) error {
	if limit == ruleconfig.Values {
		for item := range strings.SplitSeq(value, ",") {
			item = strings.TrimSpace(item)
			if err := b.checkValue(item); err != nil {
				return err
			}
			b.Values = append(b.Values, item)
		}
		return nil
	}
	if err := b.checkValue(value); err != nil {
		return err
	}
	if math.IsNaN(b.number(value)) {
		return fmt.Errorf("%s is no number; list the allowed values in %s%s.%s", b.Subject, ruleconfig.ConfigPrefix, b.Subject, ruleconfig.Values)
	}
	if limit == ruleconfig.Min {
		b.Min = value
	} else {
		b.Max = value
	}
	if b.number(b.Min) > b.number(b.Max) {
		return fmt.Errorf("the minimum %s is above the maximum %s", b.show(b.Min), b.show(b.Max))
	}
	return nil
}

func (b *Bound) checkValue(value string) error {
	if value == "" {
		return errors.New("a value is empty; to remove the limit, remove its setting")
	}
	if !IsCount(b.Subject) {
		return config.CheckTopicValues(map[string]string{b.Subject: value})
	}
	n, err := strconv.ParseInt(value, 10, 32)
	if err != nil || n < 1 {
		return fmt.Errorf("it takes a whole number from 1, and not %.100q", value)
	}
	return nil
}

// number returns a value for comparisons, or NaN if it is no number. A negative retention means forever, so it is the highest.
func (b *Bound) number(value string) float64 {
	n, err := strconv.ParseFloat(value, 64)
	if err != nil {
		return math.NaN()
	}
	if n < 0 && isRetention(b.Subject) {
		return math.Inf(1)
	}
	return n
}

func isRetention(setting string) bool {
	return slices.Contains(mirrorconfig.RetentionSettings(), strings.TrimPrefix(setting, localPrefix))
}

func (b *Bound) show(value string) string {
	if math.IsInf(b.number(value), 1) {
		return value + " (unlimited)"
	}
	return value
}

func (b *Bound) allows(value string) bool {
	reachesMin := b.Min == "" || b.number(value) >= b.number(b.Min)
	keepsMax := b.Max == "" || b.number(value) <= b.number(b.Max)
	if !reachesMin || !keepsMax {
		return false
	}
	if b.Values == nil {
		return true
	}
	for item := range strings.SplitSeq(value, ",") {
		item = strings.TrimSpace(item)
		isSame := func(allowed string) bool {
			return strings.EqualFold(allowed, item) || b.number(allowed) == b.number(item)
		}
		if !slices.ContainsFunc(b.Values, isSame) {
			return false
		}
	}
	return true
}

// Allowed says what the bound allows, such as "at least 3" or "only delete".
func (b *Bound) Allowed() string {
	var parts []string
	if b.Min != "" {
		parts = append(parts, "at least "+b.show(b.Min))
	}
	if b.Max != "" {
		parts = append(parts, "at most "+b.show(b.Max))
	}
	if b.Values != nil {
		parts = append(parts, "only "+strings.Join(b.Values, " or "))
	}
	return strings.Join(parts, " and ")
}
