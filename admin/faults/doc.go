// Package faults causes faults in a cluster, for the tests of its clients. The command "gracchus fault" and package brokertest use
// it. A fault is added as a broker setting, and each broker lists the faults in a report that DescribeConfigs returns.
//
// Each function returns when its change is in effect on all running brokers. Otherwise it tries until its context ends.
// None causes a fault unless the brokers allow that, even if Kafka's usual requests can do it.
package faults
