package cli

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/exit"
)

const rulesFile = `
topicNamePattern: '[a-z.]+'
rules:
  keep: {topics: orders, protect: true}
  size:
    topics: '.*'
    except: 'tmp\..*'
    partitions: {max: 2}
    config:
      retention.ms: {min: 1h, max: 30d}
      cleanup.policy: {values: [delete, compact]}
topics:
  orders: {partitions: 2}
`

const rulesExport = `topicNamePattern: '[a-z.]+'
rules:
  keep:
    topics: orders
    protect: true
  size:
    topics: .*
    except: tmp\..*
    partitions: {max: 2}
    config:
      cleanup.policy: {values: [delete, compact]}
      retention.ms: {min: 3600000, max: 2592000000}
topics:
  orders:
    partitions: 2
    replicationFactor: 1
`

func TestApplyRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		applyFile(t, rulesFile, 0, "+ rule keep\n    + protect: true\n    + topics: orders\n", "--execute")
		expect(t, rulesExport, "", "apply", "--export")
		applyFile(t, rulesExport, 0, "", "--check")
		setRules(t, "@keep.protect=TRUE", "@size.config.cleanup.policy.values=delete, compact")
		applyFile(t, rulesExport, 0, "", "--check")

		// A file owns only the rules that it names.
		applyFile(t, "rules: {other: {}}", 0, "The cluster is as the file says", "--execute")
		applyFile(t, "topics: {big: {partitions: 3}}", exit.Failed, "nothing has changed: topic big: The topic 'big' would break the rule 'size'")

		// The new rules judge the file's topics, also by the brokers' defaults.
		for file, refusal := range map[string]string{
			"rules: {more: {topics: new, partitions: {min: 2}}}\ntopics: {new: {}}":                            "stdin:2: The topic 'new' would break the rule 'more'",
			"rules: {more: {topics: new, config: {retention.ms: {max: 1d}}}}\ntopics: {new: {}}":               "not the brokers' default 604800000",
			"rules: {size: {topics: .*, partitions: {max: 3}}}\ntopics: {orders: {partitions: 4}}":             "at most 3, and not 4",
			"rules: {keep: {topics: orders|a, protect: true}}\ntopics: {orders: {config: {retention.ms: 1d}}}": "The rule 'keep' protects",
			"topicNamePattern: '[a-z]+'\ntopics: {a.b: {}}":                                                    "The name 'a.b' breaks",
		} {
			applyFile(t, file, exit.Failed, refusal, "--execute", "--allow-data-loss")
		}
		expect(t, rulesExport, "", "apply", "--export")

		// One run loosens rules, and does what they forbade.
		applyFile(t, `
topicNamePattern: ''
rules: {size: {topics: .*, partitions: {max: 4}}}
topics: {orders: {partitions: 4}, Big: {partitions: 3}}
relays: {in: {routes: {Big: "#"}}}`, 0, "Made 6 changes", "--execute")
	})
}

func TestApplyGuardsProtection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		applyFile(t, rulesFile, 0, "", "--execute")
		for file, mark := range map[string]string{
			"rules: {keep: {}}":               "- rule keep  UNPROTECTS: ends the protection of orders",
			"rules: {keep: {topics: orders}}": "~ rule keep  UNPROTECTS: ends the protection of orders",
			"rules: {keep: {topics: orders, except: orders, protect: true}}": "UNPROTECTS: ends the protection of orders",
			"rules: {keep: {topics: 'ord[e]rs', protect: true}}":             "UNPROTECTS: may end the protection",
		} {
			got := applyFile(t, file, exit.Failed, mark, "--execute")
			wantParts(t, got.err, "nothing has changed", "--allow-data-loss")
		}
		applyFile(t, "rules: {keep: {}, renamed: {topics: orders|more, protect: true}}", 0, "Made 2 changes", "--execute")
		applyFile(t, "rules: {renamed: {}}\ntopics: {orders: {config: {retention.ms: 1d}}}", 0, "Made 2 changes", "--execute", "--allow-data-loss")
	})
}

func TestApplyRulesThatBrokersIgnore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(2))
		ignoreRulesAt(t, c, firstBroker, simulator.MemberAddress(2))
		applyFile(t, rulesFile, exit.Failed, "stdin:2: no broker of this cluster enforces rules", "--execute")
		ignoreRulesAt(t, c, firstBroker)
		applyFile(t, rulesFile, 0, "Broker 1 enforces no rules", "--execute")
		applyFile(t, rulesFile, 0, "Broker 1 enforces no rules", "--check")
	})
}

func TestApplyMistakesInRules(t *testing.T) {
	for file, mistake := range map[string]string{
		"rules:\n  a:\n    topics: orders-*":                                  `stdin:3: rule a: topics: "orders-*" is read as a regular expression`,
		"rules:\n  a:\n    topics: [a, b]":                                    "stdin:3: topics takes one regular expression",
		"rules:\n  a:\n    protect: true":                                     "stdin:2: rule a: topics: it is missing",
		"rules:\n  a:\n  b: {}":                                               "stdin:2: rule a is empty",
		"rules:\n  a.b: {topics: a}":                                          "stdin:2: the name of the rule",
		"rules:\n  a:\n    topics: a\n    replicas: 3":                        "stdin:4: replicas takes a map",
		"rules:\n  a:\n    topics: a\n    replicas: {min: 3, max: 2}":         "stdin:4: rule a: replicas.min: the minimum 3 is above",
		"rules:\n  a:\n    topics: a\n    config: {retention.ms: {max: 1 x}}": "stdin:4: config.retention.ms.max takes milliseconds",
		"rules:\n  a:\n    topics: a\n    config: {retention: {max: 1}}":      "stdin:4: rule a: config.retention.max: topics have no setting",
		"\ntopicNamePattern: a,b":                                             "stdin:2: topicNamePattern: ",
	} {
		if got := applyFile(t, file, exit.Usage, mistake); strings.Count(got.err, "\n") != 1 {
			t.Errorf("one mistake has several errors:\n%s", got.err)
		}
	}
}
