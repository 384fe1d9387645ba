package config

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/config/ruleconfig"
)

// topicRuleProperty describes each setting of a rule for topics. They are not in the table of broker properties, because each rule
// has names of its own.
var topicRuleProperty = property{kind: kindString, own: true,
	doc: "This is a part of a rule for topics. A rule has a pattern of names. It bounds the partitions, replicas and settings " +
		"of these topics, and can protect their records."}

// errRuleIsForAll is the error for a rule in the file or the dynamic configuration of one broker. The other brokers would not obey it.
func errRuleIsForAll(name string) error {
	return fmt.Errorf("%s: rules for topics belong to all brokers, and not to the settings of one; "+
		"remove it here, and set it with gracchus config alter broker --default", name)
}

// checkNoRule returns an error if a property of a broker's file is meant for a rule for topics.
func checkNoRule(name, value string) error {
	isDefault := name == ruleconfig.NamePattern && trim(value) == ""
	if (ruleconfig.IsSetting(name) || ruleconfig.IsMisspelt(name)) && !isDefault {
		return errRuleIsForAll(name)
	}
	return nil
}
