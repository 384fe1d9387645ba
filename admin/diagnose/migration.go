package diagnose

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/lists"
)

// Migration has the facts about a Kafka cluster that matter before its brokers are replaced by Gracchus.
type Migration struct {
	// KRaft means that the cluster has begun to move to KRaft.
	KRaft bool
	// OldFeatures means that the finalized features in ZooKeeper have the form of Kafka before 3.3.
	OldFeatures bool
	// Running has the brokers that run. Silent has the running brokers that did not respond.
	Running, Silent []int32
	Releases        map[int32]string // Kafka's release, such as "3.6", by broker
	Protocols       map[int32]string // inter.broker.protocol.version, by broker
	// Refused lists the settings that prevent a start of Gracchus. TopicsRefused lists the topic settings that it does not
	// support.
	Refused, TopicsRefused []Finding
	Directories            []Finding // log directories in which Gracchus, run as a system service, would not find Kafka's records
	Tiered                 TieredMigration
	Reassigning            []string // partitions whose replicas are being moved
}

// Finding is something that was found in one place: a file, a broker or a topic.
type Finding struct{ Text, Where string }

// isPolicyClass reports whether a refusal, which begins with the name of its setting, is about a class that rules for topics replace.
func (f Finding) isPolicyClass() bool {
	setting, _, _ := strings.Cut(f.Text, ":")
	return setting == "create.topic.policy.class.name" || setting == "alter.config.policy.class.name"
}

const replacePolicyClass = "Write what the class checks as rules, and set them now, for example: " + alterRules +
	" --add-config 'gracchus.topic.rule.all.topics=.*,gracchus.topic.rule.all.replicas.min=3'. " +
	"Keep the class on each Kafka broker, and remove it from a broker's file when Gracchus takes over there: " +
	"Kafka then enforces the class, and Gracchus the rules. See docs/reference/migration.md#policy-classes."

const upgradeFirst = "Upgrade all brokers to Kafka 3.9 first, with the present release as inter.broker.protocol.version. " +
	"Then set it to 3.9 on each, and restart them one after the other."

// Problems returns what would not work after the migration, or during it.
func (m *Migration) Problems() []Problem {
	var all []Problem
	if m.KRaft {
		all = append(all, Problem{
			Level: Failure,
			Check: CheckKRaft,
			What:  "The cluster has begun to move to KRaft, and Gracchus keeps the state of the cluster in ZooKeeper.",
			Do:    "Return to ZooKeeper first, as Kafka's documentation for the migration to KRaft describes.",
		})
	}
	if len(m.Running) == 0 {
		all = append(all, Problem{
			Level: Warning,
			Check: CheckNoBroker,
			What:  "No broker runs, so their releases, their settings and their replicas are unknown.",
			Do:    "Start the cluster, and repeat the check.",
		})
	}
	if len(m.Silent) > 0 {
		silent := listOf(m.Silent)
		all = append(all, Problem{
			Level: Warning,
			Check: CheckSilentBroker,
			What:  fmt.Sprintf("The releases and settings of %s are unknown, because %s gave no response.", silent, silent.either("it", "they")),
			Do:    "The reason is printed above. If a broker needs TLS or authentication, repeat the check with --command-config.",
		})
	}
	all = append(all, oldVersionProblems(CheckOldKafka, m.Releases,
		"%s Kafka %s, and Gracchus works beside Kafka 3.9 only.")...)
	all = append(all, oldVersionProblems(CheckOldProtocol, m.Protocols,
		"%s inter.broker.protocol.version=%s, and Gracchus speaks that of Kafka 3.9.")...)
	// If no broker has told its protocol version, the form of the finalized features is the only sign of an old one.
	if m.OldFeatures && len(m.Protocols) == 0 {
		all = append(all, Problem{
			Level: Failure,
			Check: CheckOldProtocol,
			What:  "The controller has an inter.broker.protocol.version before 3.3, and Gracchus speaks that of Kafka 3.9.",
			Do:    upgradeFirst,
		})
	}
	// addFailures adds a problem for each distinct text in findings, with all the places that have it.
	addFailures := func(check Check, findings []Finding, what, do string) {
		var found causes[string]
		for _, f := range findings {
			found.add(f.Text, func() string { return f.Where })
		}
		all = append(all, found.problems(func(text string, _ int) Problem {
			return Problem{Level: Failure, Check: check, What: fmt.Sprintf(what, text), Do: do}
		})...)
	}
	addFailures(CheckRefusedSetting, lists.Filter(m.Refused, Finding.isPolicyClass),
		"Gracchus does not start with this setting: %s.",
		replacePolicyClass)
	addFailures(CheckRefusedSetting, lists.WithoutFunc(m.Refused, Finding.isPolicyClass),
		"Gracchus does not start with this setting: %s.",
		"Change the setting, or keep Kafka if you need it.")
	addFailures(CheckLogDirectory, m.Directories,
		"The service of Gracchus would not find the records in a log directory: %s.",
		"Stop the broker, and correct log.dirs before you replace it.")
	addFailures(CheckRefusedTopicSetting, m.TopicsRefused,
		"Gracchus does not support this configuration of topics: %s.",
		"Change it with gracchus config alter topic, or keep Kafka if you need it.")
	all = append(all, m.Tiered.problems()...)
	if n := len(m.Reassigning); n > 0 {
		all = append(all, Problem{
			Level: Warning,
			Check: CheckReassignment,
			What:  fmt.Sprintf("Replicas of %s being moved.", number(n, "partition are", "partitions are")),
			Do:    "Wait until the moves are complete: gracchus cluster moves shows them.",
		}.affecting(m.Reassigning))
	}
	return all
}

// oldVersionProblems returns a problem for each version before 3.9 that brokers have. The format takes a phrase such as
// "2 brokers have", and the version.
func oldVersionProblems(check Check, versions map[int32]string, format string) []Problem {
	var found causes[string] // groups the brokers by their version
	for _, id := range slices.Sorted(maps.Keys(versions)) {
		if before(versions[id], 3, 9) {
			found.add(versions[id], func() string { return brokerName(id) })
		}
	}
	return found.problems(func(version string, total int) Problem {
		return Problem{
			Level: Failure,
			Check: check,
			What:  fmt.Sprintf(format, number(total, "broker has", "brokers have"), version),
			Do:    upgradeFirst,
		}
	})
}

// UnreadableRegistration reports a broker whose registration in ZooKeeper cannot be decoded.
func UnreadableRegistration(err error) Problem {
	return Problem{Level: Failure, Check: CheckRegistration, What: err.Error(), Do: "Restart this broker."}
}

func brokerName(id int32) string { return fmt.Sprintf("broker %d", id) }

// before reports whether a version such as "3.6-IV2" or "0.10.2" is before major.minor.
func before(version string, major, minor int) bool {
	version, _, _ = strings.Cut(version, "-")
	parts := append(strings.Split(version, "."), "0") // so that "3" is read as 3.0
	first, err1 := strconv.Atoi(parts[0])
	second, err2 := strconv.Atoi(parts[1])
	if err1 != nil || err2 != nil {
		return false
	}
	if first != major {
		return first < major
	}
	return second < minor
}
