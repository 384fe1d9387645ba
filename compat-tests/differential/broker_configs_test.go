package differential

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// dynamicSettings are all broker settings that Kafka 3.9 can change while it runs, except those of TLS and
// SASL.
var dynamicSettings = strings.Fields(`
	log.cleaner.threads log.cleaner.dedupe.buffer.size log.cleaner.io.buffer.size log.cleaner.io.buffer.load.factor log.cleaner.io.max.bytes.per.second log.cleaner.backoff.ms
	log.cleaner.delete.retention.ms log.cleaner.min.compaction.lag.ms log.cleaner.max.compaction.lag.ms log.cleaner.min.cleanable.ratio log.cleanup.policy
	log.segment.bytes log.roll.ms log.roll.jitter.ms log.index.size.max.bytes log.index.interval.bytes log.flush.interval.messages log.flush.interval.ms log.retention.bytes log.retention.ms
	log.segment.delete.delay.ms log.preallocate log.message.timestamp.type log.message.timestamp.difference.max.ms log.message.timestamp.before.max.ms log.message.timestamp.after.max.ms
	log.message.downconversion.enable log.local.retention.ms log.local.retention.bytes compression.type compression.gzip.level compression.lz4.level compression.zstd.level
	message.max.bytes min.insync.replicas unclean.leader.election.enable producer.id.expiration.ms transaction.partition.verification.enable
	num.io.threads num.network.threads num.replica.fetchers num.recovery.threads.per.data.dir background.threads
	max.connections max.connections.per.ip max.connections.per.ip.overrides max.connection.creation.rate
	listeners advertised.listeners listener.security.protocol.map metric.reporters principal.builder.class
	remote.log.index.file.cache.total.size.bytes remote.log.manager.copy.max.bytes.per.second remote.log.manager.fetch.max.bytes.per.second remote.fetch.max.wait.ms
	leader.replication.throttled.rate follower.replication.throttled.rate replica.alter.log.dirs.io.max.bytes.per.second
	listener.name.plaintext.max.connections listener.name.plaintext.max.connection.creation.rate listener.name.plaintext.num.network.threads listener.name.new.max.connections`)

// otherSettings are read-only, or belong to topics, clients or users, or do not exist.
var otherSettings = strings.Fields(`
	broker.id log.dirs num.partitions default.replication.factor auto.create.topics.enable log.retention.hours log.retention.minutes log.roll.hours log.cleaner.enable socket.send.buffer.bytes
	zookeeper.connect offsets.topic.replication.factor transaction.max.timeout.ms replica.lag.time.max.ms queued.max.requests connections.max.idle.ms
	log.message.format.version inter.broker.protocol.version
	listener.name.plaintext.connections.max.idle.ms listener.name.plaintext.max.connections.per.ip
	retention.ms cleanup.policy leader.replication.throttled.replicas producer_byte_rate connection_creation_rate SCRAM-SHA-256 no.such.setting`)

// settingValues are tried for every setting.
var settingValues = []string{"", "x", "-2", "-1", "0", "1", "2", "16", " 3 ", "0.5", "true", "99999999999", "99999999999999999999", "delete", "a,b", "127.0.0.1:5"}

// answerTo returns the name of the error for a value of broker 1, or of all brokers if broker is "".
func (c *conversation) answerTo(broker, name, value string) string {
	c.t.Helper()
	req := change(brokerResource, broker, name, kmsg.IncrementalAlterConfigOpSet, &value)
	req.ValidateOnly = true
	req.SetVersion(c.version)
	resp, ok := c.exchange(req, false).(*kmsg.IncrementalAlterConfigsResponse)
	if !ok {
		return "no answer"
	}
	if err := kerr.ErrorForCode(resp.Resources[0].ErrorCode); err != nil {
		return err.(*kerr.Error).Message
	}
	return "OK"
}

// settled waits until a broker describes a setting that has just changed with this value for one broker or for
// all, or without one. Kafka answers a change before it applies it.
func (c *conversation) settled(broker, name string, value *string) {
	c.t.Helper()
	req := describe(brokerResource, "1", []string{name})
	req.IncludeSynonyms = true
	source := kmsg.ConfigSourceDynamicBrokerConfig
	if broker == "" {
		source = kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}
	poller.Until(c.t, c.target.name+" has changed "+name, func() bool {
		there := false
		for _, found := range c.quietly(req).(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
			for _, s := range found.ConfigSynonyms {
				there = there || s.Source == source && (value == nil || s.Value == nil || *s.Value == *value)
			}
		}
		return there == (value != nil)
	})
}

// brokerSettingCases are about the settings that kafka-configs.sh changes with --entity-type brokers.
func brokerSettingCases() []spec {
	return []spec{
		{"every broker setting", 1, 0, func(c *conversation) {
			for _, name := range slices.Concat(dynamicSettings, otherSettings) {
				answers := map[string]string{}
				for _, value := range settingValues {
					answers["one: "+value] = c.answerTo("1", name, value)
					answers["all: "+value] = c.answerTo("", name, value)
				}
				c.note(true, map[string]any{name: answers})
			}
		}},
		{"broker settings that change", 1, 0, func(c *conversation) {
			const idle = "listener.name.plaintext.connections.max.idle.ms"
			for _, s := range []struct{ broker, name, value string }{ // no value: deleted
				{"1", "log.cleaner.threads", "2"}, {"", "log.cleaner.threads", "1"}, {"1", "log.cleaner.threads", ""}, {"1", "log.cleaner.threads", ""}, {"", "log.cleaner.threads", ""},
				{"1", "leader.replication.throttled.rate", "0"}, {"", "leader.replication.throttled.rate", "5"}, {"1", "leader.replication.throttled.rate", "-1"},
				{"1", "leader.replication.throttled.rate", ""}, {"", "leader.replication.throttled.rate", ""},
				{"1", "follower.replication.throttled.rate", "x"}, {"", "replica.alter.log.dirs.io.max.bytes.per.second", "0"}, {"", "replica.alter.log.dirs.io.max.bytes.per.second", ""},
				{"1", "no.such.setting", "5"}, {"1", "no.such.setting", ""}, {"", "leader.replication.throttled.replicas", "x:1"}, {"", "leader.replication.throttled.replicas", ""},
				{"1", idle, "500000"}, {"1", "max.connections", "1000000"}, {"1", "listener.security.protocol.map", "PLAINTEXT:PLAINTEXT"}, {"1", "log.cleaner.backoff.ms", "15001"},
				{"1", idle, ""}, {"1", "max.connections", "1000000"}, {"1", "max.connections", ""}, {"1", "log.cleaner.backoff.ms", ""},
			} {
				op, value := kmsg.IncrementalAlterConfigOpSet, &s.value
				if s.value == "" {
					op, value = kmsg.IncrementalAlterConfigOpDelete, nil
				}
				resp, ok := c.ask(change(brokerResource, s.broker, s.name, op, value)).(*kmsg.IncrementalAlterConfigsResponse)
				if !ok || resp.Resources[0].ErrorCode != 0 {
					continue
				}
				c.settled(s.broker, s.name, value)
				for _, broker := range []string{"1", ""} {
					req := describe(brokerResource, broker, []string{s.name})
					req.IncludeSynonyms = true
					req.SetVersion(newest[req.Key()])
					c.ask(req)
				}
			}
		}},
		{"throttled replicas", 1, 0, func(c *conversation) {
			a := c.create("a", 1)
			for _, name := range []string{"leader.replication.throttled.replicas", "follower.replication.throttled.replicas"} {
				for _, list := range []string{"0:", ":1", "x:1", "0:x", "*", "*,0:1", "", "0", "0:1:2", "-1:1", "0:1,", "0:1, 7:9", "0:1,0:1", "99999999999:1", "**", ","} {
					c.ask(change(topicResource, a, name, kmsg.IncrementalAlterConfigOpSet, &list))
				}
			}
			c.overrides(a)
		}},
	}
}
