// Package mirrorconfig has the settings of mirrors and of their topics. It is not a promised API.
//
// Package mirror defines the words of mirrors. A mirror is defined in the cluster-wide dynamic configuration, by settings with names
// like gracchus.mirror.<name>.<key>. Each of its topics has two settings: the name of the mirror, and a state.
package mirrorconfig

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/namepattern"
)

// Prefix begins the names of all settings.
const Prefix = "gracchus.mirror."

// The settings of brokers.
const (
	SourcesDir     = Prefix + "sources.dir"
	BytesPerSecond = Prefix + "max.bytes.per.second"
	// OldProducerIDs has the upper bound of the producer ids that the cluster had handed out before its first mirror. Only the
	// controller sets it.
	OldProducerIDs = Prefix + "producer.ids.before"
)

// The keys of a mirror. See Setting.
const (
	Topics            = "topics"
	Groups            = "groups"
	ACLs              = "acls"
	ClusterID         = "cluster.id"
	ReplicationFactor = "replication.factor"
	ConfigPrefix      = "config."
)

// MaxNameLength limits the name of a mirror.
const MaxNameLength = 100

// Setting returns the name of one of a mirror's settings.
func Setting(mirror, key string) string { return Prefix + mirror + "." + key }

// IsClusterSetting reports whether a broker's setting belongs to the mirrors of the whole cluster.
func IsClusterSetting(name string) bool {
	return isDefinition(name) || IsNote(name) || name == OldProducerIDs
}

func isDefinition(name string) bool {
	return strings.HasPrefix(name, Prefix) && name != SourcesDir && name != BytesPerSecond && name != OldProducerIDs
}

// ClusterSettings returns the settings of all mirrors, or nil if there are none.
func ClusterSettings(all map[string]string) map[string]string {
	own := maps.Clone(all)
	maps.DeleteFunc(own, func(name, _ string) bool { return !IsClusterSetting(name) })
	if len(own) == 0 {
		return nil
	}
	return own
}

// OldProducerIDBound returns the upper bound of the producer ids that the cluster had handed out before its first mirror, or 0.
// Copied batches keep the producer ids of the source, which could clash with ids of this cluster. From its first mirror on, a
// cluster therefore takes new ids from a random range. Only the ids below the bound can still clash.
func OldProducerIDBound(settings map[string]string) int64 { return number(settings[OldProducerIDs]) }

// CheckName returns an error if a mirror cannot have this name. The name is also that of a file.
func CheckName(name string) error {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
	hasOtherCharacters := strings.ContainsFunc(name, func(r rune) bool { return !strings.ContainsRune(allowed, r) })
	if name == "" || len(name) > MaxNameLength || hasOtherCharacters {
		return fmt.Errorf("%.120q cannot be the name of a mirror: use up to %d letters, digits, - and _", name, MaxNameLength)
	}
	return nil
}

// Pattern selects topics or groups. The zero value selects none.
type Pattern struct {
	whole *regexp.Regexp
}

// IsSystemName reports whether a name begins with two underscores. Brokers and tools such as monitors use such names for their
// own topics and groups, often the same one in each cluster.
func IsSystemName(name string) bool { return strings.HasPrefix(name, "__") }

// ParsePattern compiles a regular expression for a whole name.
func ParsePattern(text string) (p Pattern, err error) {
	if text != "" {
		p.whole, err = namepattern.Compile(text)
	}
	return p, err
}

// Matches reports whether the pattern selects a name.
func (p Pattern) Matches(name string) bool {
	return p.whole != nil && p.whole.MatchString(name)
}

// MatchesTopic is Matches, but it never selects the brokers' own topics.
func (p Pattern) MatchesTopic(name string) bool { return !protocol.IsOwnTopic(name) && p.Matches(name) }

// Mirror is the definition of a mirror. It is immutable.
type Mirror struct {
	Name              string
	ClusterID         string  // of the source
	Topics            Pattern // selects new topics; a topic that is already mirrored stays so, even if it does not match
	Groups            Pattern
	ACLs              bool
	ReplicationFactor int16             // −1: the brokers' default
	Config            map[string]string // topic settings that override the source's values
	Err               error             // why the definition cannot be used

	ACLsPaused bool // a switch has stopped the copying of ACLs; see ACLsNote
	// MinRetention has the notes that a migration has made of RetentionSettings. A copy gets such a value if the source's is lower.
	// Like the source's, it applies only after the switch, unless the mirror has its own retention.
	MinRetention map[string]int64
}

// Parse returns the mirrors in the dynamic configuration for all brokers, by name.
func Parse(settings map[string]string) map[string]*Mirror {
	mirrors := map[string]*Mirror{}
	for _, setting := range slices.Sorted(maps.Keys(settings)) {
		if !isDefinition(setting) {
			continue
		}
		name, key, _ := strings.Cut(strings.TrimPrefix(setting, Prefix), ".")
		m := mirrors[name]
		if m == nil {
			m = &Mirror{Name: name, ReplicationFactor: -1, Config: map[string]string{}, Err: CheckName(name)}
			m.Groups, _ = ParsePattern("(?s).*") // by default all groups, even with a line break in the name
			mirrors[name] = m
		}
		if err := m.set(key, settings[setting]); err != nil && m.Err == nil { // keep the first error
			m.Err = fmt.Errorf("%s: %w", setting, err)
		}
	}
	for name, m := range mirrors {
		m.applyNotes(settings)
		if m.Err == nil && m.ClusterID == "" {
			m.Err = fmt.Errorf("%s is missing: use gracchus mirror create", Setting(name, ClusterID))
		}
	}
	return mirrors
}

// set applies one setting to the definition. The key config.<name> gives the mirror's topics the setting <name>.
func (m *Mirror) set(key, value string) (err error) {
	switch name, isConfig := strings.CutPrefix(key, ConfigPrefix); {
	case isConfig && strings.HasPrefix(name, "gracchus."):
		err = errors.New("a mirror cannot give this setting to its topics")
	case isConfig:
		m.Config[name] = value
	case key == Topics:
		m.Topics, err = ParsePattern(value)
	case key == Groups:
		m.Groups, err = ParsePattern(value)
	case key == ACLs:
		m.ACLs = value == "true"
		if !m.ACLs {
			err = errors.New("the only value is true; to turn it off, delete the setting")
		}
	case key == ClusterID:
		m.ClusterID = value
	case key == ReplicationFactor:
		n, err := strconv.ParseInt(value, 10, 16)
		if err != nil || n < 1 {
			return fmt.Errorf("%q is no number of replicas", value)
		}
		m.ReplicationFactor = int16(n)
	default:
		err = errors.New("there is no such setting; a mirror has topics, groups, acls, cluster.id, replication.factor and config.*")
	}
	return err
}

// ACLMirror returns the mirror that copies the ACLs of a source, or "".
func ACLMirror(all map[string]*Mirror, clusterID string) string {
	for name, m := range all {
		if m.ACLs && m.ClusterID == clusterID {
			return name
		}
	}
	return ""
}

// ErrNoAuthorizer is the error of a mirror with ACLs on a broker that would not enforce them.
var ErrNoAuthorizer = errors.New("this cluster has no authorizer; set authorizer.class.name on all brokers, " +
	"or run gracchus mirror create without --acls")

// RetentionSettings returns the settings of topics that give a mirror a retention of its own.
func RetentionSettings() []string { return []string{"retention.ms", "retention.bytes"} }

// SetsRetention reports whether a mirror gives its topics retention.ms or retention.bytes.
// keyPrefix is what precedes these names in the keys of settings, such as "gracchus.mirror.<name>.config.".
func SetsRetention(settings map[string]string, keyPrefix string) bool {
	return slices.ContainsFunc(RetentionSettings(), func(name string) bool {
		_, set := settings[keyPrefix+name]
		return set
	})
}

// OwnRetention reports whether the topics of this mirror delete records by their own retention, and not by the source's log
// start offset.
func (m *Mirror) OwnRetention() bool { return SetsRetention(m.Config, "") }
