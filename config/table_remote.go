package config

import "github.com/gracchus-mq/gracchus/config/internaltopic"

// This file has the broker properties of tiered storage.
//
// Kafka leaves tiered storage to two Java plugins: a remote storage manager (rsm) stores the segments, and a remote log
// metadata manager (rlmm) keeps their list. Gracchus loads no Java. It does the work of Aiven's rsm
// and of Kafka's default rlmm itself, and reads their settings, so that a server.properties of Kafka keeps working.

const (
	remoteEnableProperty   = "remote.log.storage.system.enable"
	storagePluginProperty  = "remote.log.storage.manager.class.name"
	storagePrefixProperty  = "remote.log.storage.manager.impl.prefix"
	metadataPluginProperty = "remote.log.metadata.manager.class.name"
	metadataPrefixProperty = "remote.log.metadata.manager.impl.prefix"
	taskIntervalProperty   = "remote.log.manager.task.interval.ms"
	uploadersProperty      = "remote.log.manager.copier.thread.pool.size"
	expirersProperty       = "remote.log.manager.expiration.thread.pool.size"

	ownRemotePrefix      = "gracchus.remote."
	remoteURLProperty    = ownRemotePrefix + "url"
	remoteMemoryProperty = ownRemotePrefix + "memory.bytes"
	uploadAfterProperty  = ownRemotePrefix + "upload.ms"
)

// The Java classes whose work Gracchus does.
const (
	aivenStorageClass    = "io.aiven.kafka.tieredstorage.RemoteStorageManager"
	s3Backend            = "io.aiven.kafka.tieredstorage.storage.s3.S3Storage"
	folderBackend        = "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage"
	defaultMetadataClass = "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager"
)

// remoteProperties has a row for each property.
var remoteProperties = []property{
	{name: remoteURLProperty, kind: kindString, value: "", own: true,
		doc: "This switches on tiered storage, and says where the segments go: s3://bucket/prefix, " +
			"optionally with ?endpoint=URL&region=NAME, or file:///path. All brokers must reach the same place."},
	{name: remoteMemoryProperty, kind: kindLong, value: "0", valid: orAtLeast{special: 0, least: 16 << 20}, own: true,
		doc: "Reads from tiered storage can take this many bytes of memory, with their read-ahead and indexes. " +
			"0 means that it follows the broker's memory, from 8 MiB up."},
	{name: uploadAfterProperty, kind: kindLong, value: "0", valid: atLeast(0), own: true,
		doc: "A tiered topic rolls and uploads a segment this many milliseconds after its first append. " +
			"With 0 segments roll as in other topics."},
	{name: remoteEnableProperty, kind: kindBool, value: "false",
		doc: "This makes tiered storage available for topics. gracchus.remote.url sets it."},
	{name: "remote.fetch.max.wait.ms", kind: kindInt, value: "500", valid: atLeast(1), mode: clusterWide,
		doc: "A fetch waits this many milliseconds for records from tiered storage."},
	{name: "remote.log.index.file.cache.total.size.bytes", kind: kindLong, value: "1073741824", valid: atLeast(1),
		mode: clusterWide, status: noEffect,
		doc: "Kafka keeps this many bytes of remote indexes on its disk. See gracchus.remote.memory.bytes."},
	{name: uploadersProperty, kind: kindInt, value: "-1",
		doc: "The broker uploads this many segments at a time. -1 means remote.log.manager.thread.pool.size. " +
			"If neither is set, a large machine has 10 for each 16 cores."},
	{name: "remote.log.manager.copy.max.bytes.per.second", kind: kindLong, value: noLimit, valid: atLeast(1), mode: clusterWide,
		doc: "The broker uploads at most this many bytes a second to tiered storage, for all partitions together."},
	{name: "remote.log.manager.copy.quota.window.num", kind: kindInt, value: "11", valid: atLeast(1), status: noEffect,
		doc: "Kafka computes the rate of uploads to tiered storage from this many samples."},
	{name: "remote.log.manager.copy.quota.window.size.seconds", kind: kindInt, value: "1", valid: atLeast(1), status: noEffect,
		doc: "A sample for the rate of uploads to tiered storage is this many seconds long."},
	{name: expirersProperty, kind: kindInt, value: "-1",
		doc: "This many partitions delete remote segments at a time. -1 means remote.log.manager.thread.pool.size."},
	{name: "remote.log.manager.fetch.max.bytes.per.second", kind: kindLong, value: noLimit, valid: atLeast(1), mode: clusterWide,
		doc: "The broker reads at most this many bytes a second from tiered storage, for all partitions together."},
	{name: "remote.log.manager.fetch.quota.window.num", kind: kindInt, value: "11", valid: atLeast(1),
		doc: "The rate of reads from tiered storage is computed from this many samples."},
	{name: "remote.log.manager.fetch.quota.window.size.seconds", kind: kindInt, value: "1", valid: atLeast(1),
		doc: "A sample for the rate of reads from tiered storage is this many seconds long."},
	{name: taskIntervalProperty, kind: kindLong, value: "30000", valid: atLeast(1),
		doc: "A tiered partition looks for segments to upload and to delete at this interval, in milliseconds. " +
			"With gracchus.remote.url the default is 5000."},
	{name: "remote.log.manager.task.retry.backoff.max.ms", kind: kindLong, value: "30000", valid: atLeast(1), status: noEffect,
		internal: true,
		doc:      "This is the longest wait before a task of tiered storage is tried again, in milliseconds."},
	{name: "remote.log.manager.task.retry.backoff.ms", kind: kindLong, value: "500", valid: atLeast(1), status: noEffect,
		internal: true,
		doc:      "This is the first wait before a task of tiered storage is tried again, in milliseconds."},
	{name: "remote.log.manager.task.retry.jitter", kind: kindDouble, value: "0.2", valid: between(0, 0.5), status: noEffect,
		internal: true,
		doc:      "The wait before a task of tiered storage is tried again varies by this fraction."},
	{name: "remote.log.manager.thread.pool.size", kind: kindInt, value: "10", valid: atLeast(1),
		doc: "This is the default for the number of uploads, and of deletions, that tiered storage runs at a time."},
	{name: "remote.log.metadata.custom.metadata.max.bytes", kind: kindInt, value: "128", valid: atLeast(0),
		doc: "This is the largest size of a remote segment's custom metadata, in bytes."},
	{name: metadataPluginProperty, kind: kindString, value: defaultMetadataClass,
		doc: "This Java class keeps the list of remote segments. Gracchus does the work of the default, and refuses other classes."},
	{name: "remote.log.metadata.manager.class.path", kind: kindString, value: null, status: noEffect,
		doc: "Kafka loads the class that keeps the list of remote segments from this path."},
	{name: metadataPrefixProperty, kind: kindString, value: "rlmm.config.",
		doc: "The properties of the topic __remote_log_metadata begin with this prefix."},
	{name: "remote.log.metadata.manager.listener.name", kind: kindString, value: null, status: noEffect,
		doc: "Kafka reads and writes __remote_log_metadata through this listener. Gracchus uses the inter-broker listener."},
	{name: "remote.log.reader.max.pending.tasks", kind: kindInt, value: "100", valid: atLeast(1), status: noEffect,
		doc: "This many reads from tiered storage can wait for one of Kafka's threads. See gracchus.remote.memory.bytes."},
	{name: "remote.log.reader.threads", kind: kindInt, value: "10", valid: atLeast(1), status: noEffect,
		doc: "Kafka reads from tiered storage with this many threads. See gracchus.remote.memory.bytes."},
	{name: storagePluginProperty, kind: kindString, value: null,
		doc: "This Java class stores remote segments. Gracchus does the work of " + aivenStorageClass + ", and refuses other classes."},
	{name: "remote.log.storage.manager.class.path", kind: kindString, value: null, status: noEffect,
		doc: "Kafka loads the class that stores remote segments from this path."},
	{name: storagePrefixProperty, kind: kindString, value: "rsm.config.",
		doc: "The properties of the remote store and its objects begin with this prefix."},
	{name: "log.local.retention.ms", kind: kindLong, value: "-2", valid: atLeast(-2), mode: clusterWide,
		doc: "This is how many milliseconds tiered storage also keeps a segment on the broker. " +
			"-2 means as long as the topic keeps its records."},
	{name: "log.local.retention.bytes", kind: kindLong, value: "-2", valid: atLeast(-2), mode: clusterWide,
		doc: "This is how many bytes of a partition tiered storage also keeps on the broker. -2 means as many as the topic keeps."},
}

// Keys of Aiven's plugin. Their properties begin with the value of storagePrefixProperty.
const (
	rsmBackend         = "storage.backend.class"
	rsmRoot            = "storage.root"
	rsmBucket          = "storage.s3.bucket.name"
	rsmRegion          = "storage.s3.region"
	rsmEndpoint        = "storage.s3.endpoint.url"
	rsmPathStyle       = "storage.s3.path.style.access.enabled"
	rsmStorageClass    = "storage.s3.storage.class"
	rsmPartSize        = "storage.s3.multipart.upload.part.size"
	rsmCallTimeout     = "storage.s3.api.call.timeout"
	rsmAttemptTimeout  = "storage.s3.api.call.attempt.timeout"
	rsmAccessKey       = "storage.aws.access.key.id"
	rsmSecretKey       = "storage.aws.secret.access.key"
	rsmSessionToken    = "storage.aws.session.token"
	rsmCredentialsFile = "storage.aws.credentials.file"
	rsmProvider        = "storage.aws.credentials.provider.class"
	rsmCheckCerts      = "storage.aws.certificate.check.enabled"
	rsmKeyPrefix       = "key.prefix"
	rsmMaskPrefix      = "key.prefix.mask"
	rsmFormat          = "segment.format"
	rsmChunkSize       = "chunk.size"
	rsmCompress        = "compression.enabled"
	rsmSkipCompressed  = "compression.heuristic.enabled"
	rsmEncrypt         = "encryption.enabled"
	rsmKeyPairID       = "encryption.key.pair.id"
	rsmKeyPairs        = "encryption.key.pairs"
	rsmCustomFields    = "custom.metadata.fields.include"
	rsmUploadRate      = "upload.rate.limit.bytes.per.second"
)

// rsmTable has the plugin's keys that have an effect. It lacks the keys for the files of encryption key pairs, because their
// names contain an id that the user chooses.
var rsmTable = index([]property{
	{name: rsmBackend, kind: kindClass, value: null},
	{name: rsmRoot, kind: kindString, value: null},
	{name: rsmBucket, kind: kindString, value: null},
	{name: rsmRegion, kind: kindString, value: null},
	{name: rsmEndpoint, kind: kindString, value: null},
	{name: rsmPathStyle, kind: kindBool, value: null},
	{name: rsmStorageClass, kind: kindString, value: null, valid: oneOf{
		"STANDARD", "REDUCED_REDUNDANCY", "STANDARD_IA", "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER",
		"DEEP_ARCHIVE", "OUTPOSTS", "GLACIER_IR", "SNOW", "EXPRESS_ONEZONE", "FSX_OPENZFS", "FSX_ONTAP",
	}},
	{name: rsmPartSize, kind: kindInt, value: "26214400", valid: atLeast(5 << 20)},
	{name: rsmCallTimeout, kind: kindLong, value: "0", valid: atLeast(0)},
	{name: rsmAttemptTimeout, kind: kindLong, value: "0", valid: atLeast(0)},
	{name: rsmAccessKey, kind: kindPassword, value: null},
	{name: rsmSecretKey, kind: kindPassword, value: null},
	{name: rsmSessionToken, kind: kindPassword, value: null},
	{name: rsmCredentialsFile, kind: kindString, value: null},
	{name: rsmProvider, kind: kindClass, value: null},
	{name: rsmCheckCerts, kind: kindBool, value: "true"},
	{name: rsmKeyPrefix, kind: kindString, value: null},
	{name: rsmMaskPrefix, kind: kindBool, value: "false"},
	{name: rsmFormat, kind: kindString, value: "kafka"},
	{name: rsmChunkSize, kind: kindInt, value: "4194304", valid: between(1, 1<<30-1)},
	{name: rsmCompress, kind: kindBool, value: "false"},
	{name: rsmSkipCompressed, kind: kindBool, value: "false"},
	{name: rsmEncrypt, kind: kindBool, value: null},
	{name: rsmKeyPairID, kind: kindString, value: null},
	{name: rsmKeyPairs, kind: kindList, value: null},
	{name: rsmCustomFields, kind: kindList, value: "", valid: listOf{"REMOTE_SIZE", "OBJECT_PREFIX", "OBJECT_KEY"}},
	{name: rsmUploadRate, kind: kindInt, value: "0", valid: orAtLeast{special: 0, least: 1 << 20}},
})

// rsmWithoutEffect has the prefixes of the plugin's keys that Gracchus ignores. They tune its Java code, or belong to backends
// and formats that Gracchus lacks. Choosing one of those with rsmBackend or rsmFormat is an error already.
var rsmWithoutEffect = []string{
	"fetch.chunk.cache.", "fetch.indexes.cache.", "fetch.manifest.cache.", "metrics.",
	"storage.aws.checksum.check.enabled", "storage.s3.legacy.md5.plugin.enabled", "storage.overwrite.enabled",
	"storage.gcs.", "storage.azure.", "iceberg.", "structure.provider.",
}

// Keys of Kafka's metadata manager. Their properties begin with the value of metadataPrefixProperty.
const (
	rlmmPartitions = "remote.log.metadata.topic.num.partitions"
	rlmmReplicas   = internaltopic.RemoteMetadataReplicas
	rlmmRetention  = "remote.log.metadata.topic.retention.ms"
	rlmmWait       = "remote.log.metadata.consume.wait.ms"
)

var rlmmTable = index([]property{
	{name: rlmmPartitions, kind: kindInt, value: "50", valid: atLeast(1)},
	{name: rlmmReplicas, kind: kindShort, value: null, valid: atLeast(1)},
	{name: rlmmRetention, kind: kindLong, value: "-1", valid: atLeast(-1)},
	{name: rlmmWait, kind: kindLong, value: "120000", valid: atLeast(0)},
})

// rlmmWithoutEffect has the prefixes of the manager's keys that Gracchus ignores. They configure the manager's Kafka clients,
// and how long it retries its start. Gracchus uses the broker's own connections instead, and retries without a limit.
var rlmmWithoutEffect = []string{
	"remote.log.metadata.common.client.", "remote.log.metadata.producer.", "remote.log.metadata.consumer.",
	"remote.log.metadata.initialization.retry.",
}
