// Package topicrules parses the rules for topics, and judges changes by them. It is pure. The brokers enforce its verdicts in package
// cluster/topics and in the controller, and "gracchus doctor" lists the topics that break a rule.
//
// The rules are dynamic settings of all brokers, whose names are in package config/ruleconfig. These are the words:
//
//   - A rule "covers" the topics whose names match its pattern. A topic must obey all rules that cover it.
//   - A "bound" limits one "subject": the partitions, the replicas or one setting. It applies to the value in effect, which may be a
//     default.
//   - A "protected" topic cannot be deleted or trimmed. It refuses the changes that package config/dataloss lists.
//   - The "name pattern" is one more setting. The name of each new topic must match it.
//
// A change is judged only by what it changes. So a topic that is older than a rule may break it, and still gets other changes.
//
// A rule with a mistake is refused when it is set. A broker that knows no rules, or a tool that writes to ZooKeeper, can store one
// nevertheless. Nobody knows what such a "broken" rule was meant to forbid, so it refuses everything that a rule can refuse.
//
// Some topics cannot choose their names or settings. exempt.go lists what they need not obey.
package topicrules
