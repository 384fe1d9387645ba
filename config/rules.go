package config

import (
	"fmt"
)

// checkRules checks Kafka's rules between properties.
func checkRules(b *Broker, v values) error {
	if v.int32("node.id") != b.ID {
		return wrongValue("node.id", v.string("node.id"), "the same number as broker.id, which is "+v.string("broker.id"))
	}
	if b.ID < -1 || (b.ID == -1 && !b.IDGeneration) {
		return wrongValue("broker.id", v.string("broker.id"), "a whole number from 0; or -1 with broker.id.generation.enable=true")
	}
	if b.IDGeneration && b.ID > b.ReservedMaxID {
		return wrongValue("broker.id", v.string("broker.id"),
			fmt.Sprintf("at most reserved.broker.max.id, which is %d, while broker.id.generation.enable is true", b.ReservedMaxID))
	}
	releaseNumber, _, _ := splitRelease(b.protocolVersion) // "3.9" also for "3.9-IV0" and "3.9.2"
	if releaseNumber != "3.9" {
		return notSupported("inter.broker.protocol.version", b.protocolVersion, "only 3.9 is supported")
	}
	if b.Log.SegmentMS < 1 {
		err := wrongValue("log.roll.ms", v.string("log.roll.ms"), "a whole number from 1")
		return withKafkasWords(err, "requirement failed: log.roll.ms must be greater than or equal to 1")
	}
	if b.Log.SegmentJitterMS < 0 {
		err := wrongValue("log.roll.jitter.ms", v.string("log.roll.jitter.ms"), "a whole number from 0")
		return withKafkasWords(err, "requirement failed: log.roll.jitter.ms must be greater than or equal to 0")
	}
	if b.Log.RetentionMS == 0 {
		err := wrongValue("log.retention.ms", "0", "-1 for no limit, or a whole number from 1")
		return withKafkasWords(err, "requirement failed: log.retention.ms must be unlimited (-1) or, greater than or equal to 1")
	}
	if b.Log.MinCompactionLagMS > b.Log.MaxCompactionLagMS {
		return wrongValue("log.cleaner.min.compaction.lag.ms", v.string("log.cleaner.min.compaction.lag.ms"),
			"at most log.cleaner.max.compaction.lag.ms, which is "+v.string("log.cleaner.max.compaction.lag.ms"))
	}
	if b.Cleaner.Threads < 1 {
		return wrongValue("log.cleaner.threads", v.string("log.cleaner.threads"),
			"a whole number from 1; log.cleaner.enable=false for none")
	}
	if b.Cleaner.DedupeBytes/int64(b.Cleaner.Threads) <= 1<<20 {
		err := wrongValue("log.cleaner.dedupe.buffer.size", v.string("log.cleaner.dedupe.buffer.size"),
			"more than 1048576 for each of log.cleaner.threads, which is "+v.string("log.cleaner.threads"))
		return withKafkasWords(err, "requirement failed: log.cleaner.dedupe.buffer.size must be at least 1MB per cleaner thread.")
	}
	if len(b.Storage.Dirs) == 0 {
		return wrongValue("log.dirs", v.string("log.dirs"), "at least one directory")
	}
	if acks := b.Offsets.RequiredAcks; acks < -1 || acks > 1 {
		return wrongValue("offsets.commit.required.acks", v.string("offsets.commit.required.acks"), "-1, 0 or 1")
	}
	fetchWait := v.int64("replica.fetch.wait.max.ms")
	if fetchWait > v.int64("replica.socket.timeout.ms") || fetchWait > v.int64("replica.lag.time.max.ms") {
		return wrongValue("replica.fetch.wait.max.ms", v.string("replica.fetch.wait.max.ms"),
			"at most replica.socket.timeout.ms and replica.lag.time.max.ms")
	}
	if queued := v.int64("queued.max.request.bytes"); queued > 0 && queued < v.int64("socket.request.max.bytes") {
		return wrongValue("queued.max.request.bytes", v.string("queued.max.request.bytes"),
			"at least socket.request.max.bytes, which is "+v.string("socket.request.max.bytes"))
	}
	if b.Network.MaxConnectionsPerIP == 0 && len(b.Network.MaxPerIPOverrides) == 0 {
		err := wrongValue("max.connections.per.ip", "0", "0 only together with max.connections.per.ip.overrides")
		return withKafkasWords(err,
			"requirement failed: max.connections.per.ip can be set to zero only if max.connections.per.ip.overrides property is set.")
	}
	if v.string("controller.listener.names") != "" {
		return wrongValue("controller.listener.names", v.string("controller.listener.names"), "nothing: it is for KRaft")
	}
	return nil
}
