package declared

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/admin/relays"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
)

// Export returns a YAML file that declares the cluster, from the result of [ReadAll]. The warnings say what the file lacks, or why
// it cannot be applied.
func Export(ctx context.Context, c *Cluster) (data []byte, warnings []string, err error) {
	e := exporter{partWriter: newPartWriter(ctx)}
	if c.rules.Set != nil {
		e.addRules(c)
		e.warnOfViolations(c)
	}
	e.addTopics("topics", c, presentTopic.isOrdinary)
	for name, q := range sorted(c.queues) {
		if q.kind == admin.ShareGroup {
			e.addEntry("queues", name, e.queue(name, q))
		}
	}
	e.addStreams(c)
	e.addTopics("relays", c, presentTopic.isRelay)
	for principal, lines := range aclLines(c.acls) {
		for _, line := range lines {
			e.addItem([]string{"acls", principal}, exportRule(line))
		}
	}
	for _, q := range c.quotas {
		e.addItem([]string{"quotas"}, exportQuota(q))
	}
	data, err = e.finish()
	if err != nil {
		return nil, nil, err
	}
	if len(e.mistakes) > 0 { // found by parsing the output again
		e.warnings = append(e.warnings, "correct this before you apply it: "+errors.Join(e.mistakes...).Error())
	} else if e.hasBrokenReference(c) {
		e.warnings = append(e.warnings, "a queue or a relay topic names a topic that is missing or unusable; gracchus apply FILE shows which")
	}
	if len(data) > MaxFileBytes {
		e.warnings = append(e.warnings, fmt.Sprintf("the file has more than the %d MiB that gracchus apply reads; "+
			"split it between two topics or principals, and apply the parts in their order", MaxFileBytes>>20))
	}
	return data, e.warnings, nil
}

type exporter struct {
	// partWriter has addEntry, addItem and finish. It encodes in parts, because a tree of YAML takes 300 times the memory of its text.
	*partWriter
	warnings []string
}

// hasBrokenReference reports whether an exported queue or relay topic names a topic that is missing or unusable. It plans what
// "gracchus apply" would do with these entries, which partWriter has collected in its field referrers. The entries were just read
// from c, so the plan should be empty. If it is not, a reference is the cause.
func (e *exporter) hasBrokenReference(c *Cluster) bool {
	return NewPlan(e.referrers, c).Differs()
}

func (e *exporter) addTopics(section string, c *Cluster, belongs func(presentTopic) bool) {
	for name, t := range sorted(c.topics) {
		if belongs(t) {
			e.addEntry(section, name, e.topic(name, t))
		}
	}
}

// exportableSettings returns the settings that are set on a resource itself, without temporary ones such as throttles. It leaves
// out, with a warning, those that this release does not know or the brokers hide.
func (e *exporter) exportableSettings(resource string, present admin.ConfigValues, isSetting func(string) bool) map[string]string {
	values := map[string]string{}
	for name, value := range sorted(ownValues(present)) {
		if !isSetting(name) || present[name].IsSensitive {
			e.warnings = append(e.warnings, fmt.Sprintf("the file lacks %s of %s, which this release does not know, or the brokers hide",
				name, resource))
		} else if !isTemporary(name) {
			values[name] = value
		}
	}
	return values
}

// topic returns the entry of a topic. A relay topic has one setting for each topic to which it forwards records. These settings
// go under "routes". Settings that every entry in the section "relays" gets by default are left out.
func (e *exporter) topic(name string, t presentTopic) *yaml.Node {
	n := newMap()
	routes := newMap()
	config := newMap()
	put(n, "partitions", newValue(strconv.Itoa(t.partitions)))
	put(n, "replicationFactor", newValue(strconv.Itoa(t.replicas)))
	for setting, value := range sorted(e.exportableSettings("topic "+name, t.config, isTopicSetting)) {
		isDefaultFailedTopic := setting == relayconfig.FailedTopic && value == relays.Defaults(name)[setting]
		isImplied := setting == relayconfig.Enable || isDefaultFailedTopic
		if target, isRoute := strings.CutPrefix(setting, relayconfig.RoutePrefix); isRoute {
			put(routes, target, newText(value))
		} else if isDeclarable(setting, t.isRelay()) && !isImplied {
			put(config, setting, newValue(value))
		}
	}
	putUnlessEmpty(n, "routes", routes)
	putUnlessEmpty(n, "config", config)
	return n
}

func (e *exporter) queue(name string, q presentQueue) *yaml.Node {
	values := e.exportableSettings("queue "+name, q.config, groupconfig.IsSetting)
	maps.DeleteFunc(values, func(setting, _ string) bool { return groupconfig.IsStreamsSetting(setting) }) // the queue ignores them
	adjustForImpliedValues(values, name, q)
	preventRaiseOfLimit(values, q)
	n := newMap()
	config := newMap()
	for setting, value := range sorted(values) {
		put(config, setting, newValue(value))
	}
	put(n, "topics", newWords(q.topics))
	putUnlessEmpty(n, "config", config)
	return n
}

// adjustForImpliedValues edits the settings that are exported for a queue, so that "gracchus apply" creates an equal queue.
//
// For a few settings, apply writes an implied value if the file has none, such as a lock duration of 5 minutes. So a queue with 5
// minutes needs no line in the file. A queue with 30 seconds needs one, even if that is just the brokers' default.
func adjustForImpliedValues(exported map[string]string, name string, q presentQueue) {
	impliedValues := queues.Defaults(exported[groupconfig.DeadLetterTopic])
	for setting, implied := range impliedValues {
		if current := q.config.Text(setting); current == implied {
			delete(exported, setting)
		} else {
			exported[setting] = current
		}
	}
	// There is one exception. If the brokers' default lock duration is longer, say 10 minutes, apply leaves a new queue with that.
	// Then even a queue with 5 minutes needs the line.
	if queues.BrokersLockLonger(name, q.config) {
		exported[groupconfig.LockDuration] = q.config.Text(groupconfig.LockDuration)
	}
}

// preventRaiseOfLimit exports a delivery limit that is too low for the queue's retries. If the file had no limit, apply would choose
// a higher one.
func preventRaiseOfLimit(exported map[string]string, q presentQueue) {
	limit := q.config.Text(groupconfig.DeliveryLimit)
	if queues.NewLimit(exported[groupconfig.RetryBackoff], limit).IsTooLow() {
		exported[groupconfig.DeliveryLimit] = limit
	}
}
