package diagnose

import (
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/topicrules"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

const alterRules = "gracchus config alter broker --default"

// BrokenRules returns a problem for each stored rule with a mistake.
func BrokenRules(rules *topicrules.Set) (problems []Problem) {
	add := func(what string) {
		problems = append(problems, Problem{
			Level: Warning, Check: CheckBrokenRule, What: what, Do: "Correct or remove it with " + alterRules + ".",
		})
	}
	if rules.NamesErr != nil {
		add(fmt.Sprintf("The pattern for the names of topics has a mistake, so clients cannot create topics: %v.", rules.NamesErr))
	}
	for _, r := range rules.Rules {
		if r.Err != nil {
			add(fmt.Sprintf("The rule %.100s has a mistake, so it refuses all changes of the topics that it covers: %v.", r.Name, r.Err))
		}
	}
	return problems
}

// UnenforcedRules returns a problem if there are brokers that know no rules. Call it only for a cluster that has rules.
func UnenforcedRules(brokers []int32) []Problem {
	if len(brokers) == 0 {
		return nil
	}
	b := listOf(brokers)
	return []Problem{{
		Level: Warning,
		Check: CheckUnenforcedRules,
		What: fmt.Sprintf("%s %s no rules for topics, so a client can break a rule or delete a protected topic through %s.",
			b.subject(), b.either("enforces", "enforce"), b.either("it", "them")),
		Do: fmt.Sprintf("Run Gracchus on %s, and rely on ACLs until then.", b),
	}}
}

// brokenBound is a bound that topics break. subject is what the rule limits, such as a setting, and allowed describes the valid values.
type brokenBound struct{ rule, subject, allowed string }

// RuleViolations returns a problem for each bound that existing topics break. found has the violations by topic.
func RuleViolations(found map[string][]topicrules.Violation) []Problem {
	var bounds causes[brokenBound]
	first := map[brokenBound]string{} // the first topic that breaks each bound, as an example
	for _, topic := range slices.Sorted(maps.Keys(found)) {
		for _, v := range found[topic] {
			b := brokenBound{rule: v.Rule, subject: v.Subject, allowed: v.Allowed}
			bounds.add(b, func() string { return topic })
			if first[b] == "" {
				first[b] = fmt.Sprintf("%s has %.100s", topic, v.Value)
			}
		}
	}
	return bounds.problems(func(b brokenBound, topics int) Problem {
		return Problem{
			Level: Warning,
			Check: CheckRuleViolation,
			What: fmt.Sprintf("%s the rule %s: %s must be %s, but topic %s.",
				number(topics, "topic breaks", "topics break"), b.rule, b.subject, b.allowed, first[b]),
			Do: fmt.Sprintf("%s, or name %s in %s.", b.remedy(), text.Plural(topics, "the topic", "the topics"),
				ruleconfig.Setting(b.rule, ruleconfig.Except)),
		}
	})
}

func (b brokenBound) remedy() string {
	switch b.subject {
	case ruleconfig.Partitions:
		return "Add missing partitions with gracchus topic alter --partitions, copy the records of a topic with too many into a new one"
	case ruleconfig.Replicas:
		return "Change the replicas with gracchus topic alter --replication-factor"
	}
	return "Change " + b.subject + " with gracchus config alter topic"
}

// RulesBeforeKafka returns a problem if a cluster that returns to Kafka has rules.
func RulesBeforeKafka(rules *topicrules.Set) []Problem {
	if rules.IsEmpty() {
		return nil
	}
	return []Problem{{
		Level: Warning,
		Check: CheckRulesBeforeKafka,
		What:  "The cluster has rules for topics. Kafka keeps them, but enforces none, and deletes protected topics on request.",
		Do:    "Give the Kafka brokers a policy class, and guard the topics with ACLs or delete.topic.enable=false.",
	}}
}
