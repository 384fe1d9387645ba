// Package declared compares a cluster with a file that declares its topics, queues, relay topics, ACLs and quotas, its rules for
// topics, and the settings of its streams groups. docs/reference/apply.md describes the file.
//
// [Parse] reads the file, and [Read] asks the cluster. [NewPlan] and [Export] work only on what Parse and Read have returned. The
// package changes nothing: cli/apply carries out a plan.
//
// A file owns what it names: all settings of a topic, a queue or a rule, all ACLs of a principal, and all quotas of an entity.
// Everything else stays as it is. So each team can have its own file, and no state is stored between runs.
//
// Its words:
//
//   - A plan lists the changes that make the cluster match a file. An export writes the present state as a new file.
//   - The user who applies a file is the author of its ACLs (package admin).
//   - A grant is an Allow ACL, and a denial is a Deny ACL.
//   - A file implies the topics and settings that a plan adds although the file does not state them, such as a queue's dead letter
//     topic and a long lock duration.
//   - A colocated topic is created with the partition leaders of another topic, its model.
package declared

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
)

// File is a parsed file. Its settings include the defaults of queues and relay topics.
type File struct {
	name string
	// linesBefore is added to the line numbers in errors. It is 0 unless the parsed text is only a part of a file, as when Export
	// checks its own output.
	linesBefore int
	topics      map[string]topic // includes the relay topics
	queues      map[string]queue
	streams     map[string]map[string]string // the settings of streams groups, by group
	acls        map[string][]rule            // by principal
	quotas      map[string]quota             // by the text of the entity
	rules       map[string]topicRule         // the rules for topics by name, and the name pattern
}

type topic struct {
	line                 int
	partitions, replicas int // 0 if the file does not give the number
	config               map[string]string
	outputTopics         map[string]string // only for a relay topic: the topics that it writes to, by the setting that names them
}

type queue struct {
	line            int
	topics          []string
	stated          map[string]string // the settings that the file itself gives
	statedOrImplied map[string]string // also those that a queue gets if the file lacks them; see queues.Defaults
}

func (q queue) deadLetterTopic() string { return q.statedOrImplied[groupconfig.DeadLetterTopic] }

// waits returns the queue's list of pauses between the deliveries of a record that fails.
func (q queue) waits() string { return q.statedOrImplied[groupconfig.RetryBackoff] }

// rule is an ACL with its line in the file. It is not a rule for topics.
type rule struct {
	line int
	admin.ACL
}

type quota struct {
	entity admin.QuotaEntity
	config map[string]string
}

func newFile(name string) *File {
	return &File{
		name:    name,
		topics:  map[string]topic{},
		queues:  map[string]queue{},
		streams: map[string]map[string]string{},
		acls:    map[string][]rule{},
		quotas:  map[string]quota{},
		rules:   map[string]topicRule{},
	}
}

func (f *File) errorf(line int, format string, args ...any) error {
	return fmt.Errorf("%s:%d: %w", f.name, f.linesBefore+line, fmt.Errorf(format, args...))
}

// mentionedTopics returns the topics that the file declares or refers to.
func (f *File) mentionedTopics() (names []string) {
	for name, t := range f.topics {
		names = append(names, name)
		names = slices.AppendSeq(names, maps.Values(t.outputTopics))
	}
	for _, q := range f.queues {
		names = append(names, q.topics...)
		if deadLetterTopic := q.deadLetterTopic(); deadLetterTopic != "" {
			names = append(names, deadLetterTopic)
		}
	}
	return names
}

// isTemporary reports whether a setting is one that operators set only for a while: a throttle of a reassignment, or the pause
// of a queue. Applying a file must not remove it.
func isTemporary(name string) bool {
	return name == "leader.replication.throttled.replicas" || name == "follower.replication.throttled.replicas" || name == groupconfig.Paused
}

// isTopicSetting reports whether a file may give a topic this setting. This release must know the setting, and it must not be
// one that makes the topic a mirror's copy.
func isTopicSetting(name string) bool {
	if !strings.HasPrefix(name, relayconfig.Prefix) {
		return config.IsTopicConfig(name) && !mirrorconfig.IsTopicSetting(name)
	}
	_, known := relayconfig.Defaults()[name]
	isRoute := strings.HasPrefix(name, relayconfig.RoutePrefix) // the rest of the name is a target topic, which the user chooses
	return known || isRoute
}

// merged returns the values of both maps. Those of the second one win.
func merged(first, second map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, first)
	maps.Copy(all, second)
	return all
}

func sorted[V any](m map[string]V) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		for _, key := range slices.Sorted(maps.Keys(m)) {
			if !yield(key, m[key]) {
				return
			}
		}
	}
}
