package doctor

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/cluster/topicrules"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file checks a cluster before Gracchus replaces its Kafka brokers, or before the way back (ToKafka). It reads all znodes,
// asks the running brokers, and collects facts. At the end, package diagnose derives the problems from these facts.

// MigrationConfig says which cluster is to be examined. The caller has already checked the brokers' server.properties files.
type MigrationConfig struct {
	Settings    *config.Settings   // how to reach ZooKeeper
	Refused     []diagnose.Finding // properties in the brokers' files with which Gracchus does not start
	Directories []diagnose.Finding // log directories in these files that Gracchus cannot use when it runs as a service
	Ignored     []string           // properties in these files that have no effect
	// Files has the settings of each file that Gracchus accepts, by the file's name.
	Files map[string]*config.Settings
	// Client says how to authenticate to the brokers. Their addresses come from ZooKeeper.
	Client *client.Config
	// ToKafka means that Kafka is to replace the brokers of Gracchus.
	ToKafka bool
	Logger  *slog.Logger
}

// migration collects the facts about a cluster, from which [diagnose.Migration] derives the problems.
type migration struct {
	*Report
	facts diagnose.Migration
	// ignoredTopicSettings has the settings of topics that have no effect in Gracchus.
	ignoredTopicSettings map[string]bool
	// The following lists have the topics that use features which Kafka 3.9 lacks. They matter on the way back to Kafka.
	relays              []string // sorted
	following, promoted []string // the copies that a mirror still fills, and those that have become writable
	// deadLetterTopics lists the topics that have the setting for dead letters, with any value. It is sorted.
	deadLetterTopics []string
	// newerTopics lists the topics that have one of diagnose.NewerTopicSettings, which come from Kafka 4.4. It is sorted.
	newerTopics []string
	znodes      map[string][]byte // the data of all znodes, by path
	cfg         MigrationConfig
}

// ExamineMigration finds what of a Kafka cluster would not work with Gracchus. It changes nothing. An error
// means that ZooKeeper cannot be read.
func ExamineMigration(ctx context.Context, cfg MigrationConfig) (Report, error) {
	r := Report{Good: []string{}, Skipped: []string{}, Problems: []diagnose.Problem{}} // no null in JSON
	place, znodes, err := offline.ReadZnodes(ctx, cfg.Settings, cfg.Logger)
	if err != nil {
		return r, err
	}
	id, err := zkmeta.DecodeClusterID(znodes[zkmeta.ClusterIDPath])
	if err != nil {
		return r, fmt.Errorf("there is no Kafka cluster in %s: compare zookeeper.connect with that of the brokers, and its path, too", place)
	}
	r.good("ZooKeeper has cluster %s in %s.", id, place)
	m := &migration{Report: &r, znodes: znodes, cfg: cfg, ignoredTopicSettings: map[string]bool{}}
	m.facts = diagnose.Migration{
		Refused: cfg.Refused, Directories: cfg.Directories, Releases: map[int32]string{}, Protocols: map[int32]string{},
	}
	m.examineController()
	live := m.liveBrokers()
	m.examineBrokers(ctx, live)
	m.examineTopics()
	m.examineDynamic()
	m.examineNetworkACLs(live)
	m.examineTiering()
	m.examineRelays(ctx, live)
	if m.cfg.ToKafka {
		m.Problems = append(m.Problems, diagnose.MirrorsBeforeKafka(m.following, m.promoted)...)
	}
	m.examineGroups(ctx, live)
	m.listIgnored("Settings", cfg.Ignored)
	m.listIgnored("Configurations of topics", slices.Collect(maps.Keys(m.ignoredTopicSettings)))
	verdict := "Gracchus can replace the brokers of this cluster."
	if cfg.ToKafka {
		verdict = "" // the check knows nothing about the settings that Kafka will get
	}
	m.add(m.facts.Problems(), verdict)
	diagnose.Sort(m.Problems)
	return r, context.Cause(ctx)
}

func (m *migration) examineController() {
	if c, err := zkmeta.DecodeController(m.znodes[zkmeta.ControllerPath]); err == nil {
		m.facts.KRaft = c.ByKRaft()
		if !m.facts.KRaft {
			m.good("Broker %d is the controller.", c.BrokerID)
		}
	}
	if f, err := zkmeta.DecodeFeature(m.znodes[zkmeta.FeaturePath]); err == nil {
		// A controller writes such a feature znode if its inter-broker protocol is older than 3.3.
		m.facts.OldFeatures = f.Version < 2 || !f.Enabled
	}
}

// listIgnored reports the names of settings that have no effect in Gracchus. It sorts names in place.
func (r *Report) listIgnored(what string, names []string) {
	if len(names) == 0 {
		return
	}
	slices.Sort(names)
	r.good("%s that have no effect in Gracchus: %s.", what, strings.Join(slices.Compact(names), ", "))
}

// children calls visit for each child of a znode, in the order of their names.
func (m *migration) children(parent string, visit func(name string, data []byte)) {
	var names []string
	for path := range m.znodes {
		if name, ok := strings.CutPrefix(path, parent+"/"); ok && !strings.Contains(name, "/") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		visit(name, m.znodes[parent+"/"+name])
	}
}

// appendFindings appends a finding for each sentence about one place.
func appendFindings(all []diagnose.Finding, where string, sentences ...string) []diagnose.Finding {
	for _, sentence := range sentences {
		all = append(all, diagnose.Finding{Text: sentence, Where: where})
	}
	return all
}

// examineDynamic looks for settings that prevent a start of Gracchus in the brokers' dynamic configurations in ZooKeeper.
func (m *migration) examineDynamic() {
	m.children(zkmeta.EntityTypePath(zkmeta.BrokerEntities), func(name string, data []byte) {
		where := "the configuration of broker " + name + " in ZooKeeper"
		anyBroker := zkmeta.DefaultConfig(zkmeta.BrokerEntities) // DecodeConfig uses the entity only for its error
		values, err := zkmeta.DecodeConfig(anyBroker, data)
		if err != nil {
			m.facts.Refused = appendFindings(m.facts.Refused, where, err.Error())
			return
		}
		m.facts.Refused = appendFindings(m.facts.Refused, where, config.CheckBrokerValues(values)...)
		if zkmeta.EntityTypePath(zkmeta.BrokerEntities)+"/"+name == anyBroker.Path() {
			m.examineRules(topicrules.Parse(values))
		}
	})
}

// examineRules looks at the rules for topics. Kafka stores them unchecked, and hides them, so only ZooKeeper shows them.
func (m *migration) examineRules(rules *topicrules.Set) {
	switch {
	case m.cfg.ToKafka:
		m.Problems = append(m.Problems, diagnose.RulesBeforeKafka(rules)...)
	case !rules.IsEmpty():
		m.add(diagnose.BrokenRules(rules), "The rules for topics have no mistake. Each broker of Gracchus enforces them from its start.")
	}
}
