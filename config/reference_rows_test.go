package config

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// This file gives the tables to TestReferencePage. That test is in package config_test, because security/quota imports config.

// ReferenceRow is one setting in docs/reference/settings.md.
type ReferenceRow struct {
	Scope                    string // what the setting belongs to, such as broker or topic; or WithoutEffect, or Refused
	Name                     string
	Values, Default, Changes string // Markdown
	Meaning                  string // plain text
	Own                      bool   // Gracchus adds it
}

// The scopes of the settings that the page only names.
const (
	WithoutEffect = "without effect"
	Refused       = "refused"
)

// DescribeRelay lists the relay settings of a topic with these overrides.
func DescribeRelay(overrides map[string]string) []Entry { return describeRelay(overrides, nil) }

// ReferenceRows returns the settings of all tables of this package.
func ReferenceRows(t *testing.T) (rows []ReferenceRow) {
	defaults, _ := brokerTable.parseAll(nil)
	storage, metadata := storagePlugin(defaults), metadataPlugin(defaults)
	add := func(prefix string, properties []property) {
		for _, p := range properties {
			p.name = prefix + p.name
			rows = append(rows, brokerRow(&p))
		}
	}
	tables := map[string]func(){
		"brokerTable":        func() { add("", brokerTable.rows) },
		"dynamicOnly":        func() { add("", dynamicOnly.rows) },
		"cruiseControlTable": func() { add("", cruiseControlTable.rows) },
		"rsmTable":           func() { add(storage.prefix, storage.table.rows) },
		"rlmmTable":          func() { add(metadata.prefix, metadata.table.rows) },
		"topicTable":         func() { rows = append(rows, topicRows(defaults)...) },
	}
	for _, name := range tableNames(t) {
		if tables[name] == nil {
			t.Fatalf("the reference page lacks the table %s: add it to ReferenceRows", name)
		}
		tables[name]()
	}
	for _, p := range plugins(defaults) {
		for _, start := range p.withoutEffect {
			if strings.HasSuffix(start, ".") {
				start += "*"
			}
			add(p.prefix, []property{{name: start, status: noEffect}})
		}
	}
	// These have no table, because the user chooses a part of their names.
	add("", []property{
		{name: providersProperty, kind: kindList},
		{name: providersProperty + ".NAME.class", kind: kindClass},
		{name: providersProperty + ".NAME.param.allowlist.pattern", kind: kindString},
		{name: providersProperty + ".NAME.param.allowed.paths", kind: kindList},
		{name: storage.prefix + rsmKeyPairs + ".ID" + publicKeyFile, kind: kindString},
		{name: storage.prefix + rsmKeyPairs + ".ID" + privateKeyFile, kind: kindString},
	})
	return rows
}

// tableNames returns the variables of this package that have a table of properties.
func tableNames(t *testing.T) (names []string) {
	files, _ := filepath.Glob("*.go")
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`(\w+) += index\(`).FindAllSubmatch(source, -1) {
			names = append(names, string(m[1]))
		}
	}
	return names
}

func scopeOf(s status, otherwise string) string {
	return cmp.Or(map[status]string{noEffect: WithoutEffect, refused: Refused}[s], otherwise)
}

func brokerRow(p *property) ReferenceRow {
	r := ReferenceRow{
		Scope: scopeOf(p.status, "broker"), Name: p.name, Values: valuesOf(p), Default: ReferenceValue(p.name, p.value),
		Changes: changesOf(p), Meaning: p.doc, Own: p.own,
	}
	for _, other := range []struct {
		defaults map[string]string
		when     string
	}{
		{builtInProperties, "without a file"},
		{smallClusterDefaults(1), "or [more](clusters.md#internal-topics) with the embedded ZooKeeper"},
		{withRemoteURL, "with `" + remoteURLProperty + "`"},
	} {
		if value, differs := other.defaults[p.name]; differs {
			r.Default = strings.TrimPrefix(r.Default+"; "+ReferenceValue(p.name, value)+" "+other.when, "; ")
		}
	}
	// The row of the topic or group has the meaning.
	for _, topic := range topicTable.rows {
		if topic.broker == p.name {
			r.Meaning = "The default of the topic setting `" + topic.name + "`."
			if r.Scope == "broker" {
				r.Scope = "topic default"
			}
		}
	}
	for _, e := range groupconfig.DefaultBroker().Describe(nil) {
		if e.Broker == p.name {
			r.Meaning = "The default of the group setting " + e.Name + "."
		}
	}
	return r
}

func topicRows(broker values) (rows []ReferenceRow) {
	for i := range topicTable.rows {
		p := &topicTable.rows[i]
		status := p.status
		if p.broker != "" {
			status = max(status, brokerTable.byName[p.broker].status)
		}
		rows = append(rows, ReferenceRow{
			Scope: scopeOf(status, "topic"), Name: p.name, Values: valuesOf(p), Default: ReferenceValue(p.name, p.defaultFrom(broker)),
			Meaning: p.documentation(), Own: p.own,
		})
	}
	return rows
}

// changesOf says how a broker property can change at run time. The template explains the words.
func changesOf(p *property) string {
	switch {
	case dynamicOnly.byName[p.name] != nil:
		return "only"
	case p.mode == clusterWide:
		return "yes"
	case p.mode == readOnly:
		return "no"
	case slices.Contains(tlsStoreProperties, p.name):
		return "one listener"
	case slices.Contains(listenerSetupProperties, p.name):
		return "one broker"
	}
	return "new listener"
}

// valuesOf returns the type of a property, and its rule.
func valuesOf(p *property) string {
	kind := strings.ToLower(kmsg.ConfigType(p.kind).String())
	switch v := p.valid.(type) {
	case nil, release, newTopics, throttledReplicas: // their meanings describe the values
		return kind
	case numberRange:
		if v.bounded {
			return fmt.Sprintf("%s, %s to %s", kind, plain(v.min), plain(v.max))
		}
		return fmt.Sprintf("%s, from %s", kind, plain(v.min))
	case orAtLeast:
		return fmt.Sprintf("%s, %s or from %s", kind, plain(v.special), plain(v.least))
	case oneOf:
		return kind + ", `" + strings.Join(v, "`, `") + "`"
	case listOf:
		return "list of `" + strings.Join(v, "`, `") + "`"
	}
	return kind + ", " + strings.TrimPrefix(p.accepts(), "a whole number from ")
}

// unit is a larger unit for the settings whose names have a certain word.
type unit struct {
	word, name string
	size       int64
}

var units = []unit{
	{".ms", "days", 24 * hourMS}, {".ms", "h", hourMS}, {".ms", "min", minuteMS},
	{".hours", "days", 24}, {".minutes", "days", 24 * 60},
	{".bytes", "GiB", 1 << 30}, {".bytes", "MiB", 1 << 20}, {".size", "MiB", 1 << 20},
}

// ReferenceValue formats a default. It repeats a long time or a large size in a larger unit.
func ReferenceValue(name, value string) string {
	switch value {
	case "", null:
		return ""
	case noLimit, strconv.Itoa(math.MaxInt32), FormatDouble(math.MaxFloat64):
		return "the maximum"
	}
	n, _ := strconv.ParseInt(value, 10, 64)
	for _, u := range units {
		if n > 0 && n%u.size == 0 && strings.HasSuffix(name, u.word) && (n > u.size || u.name != "days") {
			return fmt.Sprintf("`%s` (%d %s)", value, n/u.size, u.name)
		}
	}
	return "`" + value + "`"
}

// MirrorRows returns the settings of mirrors and of their topics.
func MirrorRows() (rows []ReferenceRow) {
	add := func(name, values, doc string) {
		rows = append(rows, ReferenceRow{Scope: "mirror", Name: name, Values: values, Meaning: doc, Own: true})
	}
	for _, p := range mirrorProperties {
		name := strings.Replace(p.name, mirrorconfig.ConfigPrefix, mirrorconfig.ConfigPrefix+"SETTING", 1)
		add(mirrorconfig.Setting("NAME", name), strings.ToLower(kmsg.ConfigType(p.kind).String()), p.doc)
	}
	for _, p := range mirrorNotes {
		add(mirrorconfig.Note("NAME", p.name), "string", p.doc)
	}
	add(mirrorconfig.OldProducerIDs, "long", mirrorProperty(mirrorconfig.OldProducerIDs).doc)
	for _, name := range slices.Sorted(maps.Keys(mirrorTopicDocs)) {
		add(name, "string", mirrorTopicDocs[name])
	}
	return rows
}
