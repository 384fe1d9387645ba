package config_test

// The meaning of a setting in docs/reference/settings.md is its description in the table, which DescribeConfigs returns.
// This file has the texts that only the page needs.

// meanings describes the settings whose table has no description. An entry also replaces a description.
var meanings = map[string]string{
	"config.providers":                              "The names of the providers that values can refer to, as in `${env:DATA_DIR}`.",
	"config.providers.NAME.class":                   "The provider's class in `org.apache.kafka.common.config.provider`: `EnvVarConfigProvider`, `FileConfigProvider` or `DirectoryConfigProvider`.",
	"config.providers.NAME.param.allowlist.pattern": "The provider reads only the environment variables whose whole name matches this regular expression.",
	"config.providers.NAME.param.allowed.paths":     "The provider of files or directories reads only in these paths.",

	"leader.replication.throttled.rate":              "The broker sends at most this many bytes a second of the replicas in leader.replication.throttled.replicas. Followers that are in sync do not wait.",
	"follower.replication.throttled.rate":            "The broker fetches at most this many bytes a second for the replicas in follower.replication.throttled.replicas. Replicas that are in sync do not wait.",
	"replica.alter.log.dirs.io.max.bytes.per.second": "The broker copies at most this many bytes a second between its log directories.",

	"share.auto.offset.reset": "The share group starts here in a topic that is new to it: at latest, at earliest, or at a time before now. Such a time is an ISO 8601 duration, as in by_duration:PT2H.",

	"gracchus.relay.route.TARGET": "Records that meet this condition are forwarded to the topic `TARGET`.",

	"producer_byte_rate":       "The bytes a second that the client may send in Produce requests.",
	"consumer_byte_rate":       "The bytes a second that the client may get in Fetch responses.",
	"request_percentage":       "The time that the client's requests may take, in percent of one thread.",
	"controller_mutation_rate": "The partitions a second that the client may create or delete.",
	"connection_creation_rate": "The connections a second that may come from the address.",

	"cruise.control.metrics.topic":                                  "The broker writes its metrics to this topic.",
	"cruise.control.metrics.reporter.metrics.reporting.interval.ms": "The broker writes its metrics at this interval, in milliseconds.",
	"cruise.control.metrics.topic.auto.create":                      "If this is true, the broker creates the topic. Of an existing topic, it sets the retention and the cleanup policy, and adds missing partitions. This needs a number of partitions and a replication factor.",
	"cruise.control.metrics.topic.num.partitions":                   "The topic gets this many partitions.",
	"cruise.control.metrics.topic.replication.factor":               "A new topic gets this many replicas.",
	"cruise.control.metrics.topic.retention.ms":                     "The topic gets this value for retention.ms.",
	"cruise.control.metrics.topic.min.insync.replicas":              "A new topic gets this value for min.insync.replicas. -1 keeps the broker's default.",

	"rsm.config.storage.backend.class":                  "The kind of store: io.aiven.kafka.tieredstorage.storage.s3.S3Storage or io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage.",
	"rsm.config.storage.root":                           "This folder has the objects of `FileSystemStorage`.",
	"rsm.config.storage.s3.bucket.name":                 "This bucket has the objects of `S3Storage`.",
	"rsm.config.storage.s3.region":                      "The region of the bucket. If this is not set, AWS_REGION, AWS_DEFAULT_REGION or the AWS profile names it.",
	"rsm.config.storage.s3.endpoint.url":                "The S3 server, as https://host:port or http://host:port. If this is not set, AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL or the AWS profile names it. Without these it is Amazon S3.",
	"rsm.config.storage.s3.path.style.access.enabled":   "With true, the bucket's name is in the path of a request. With false, it is in the host name. If this is not set, the broker chooses by the endpoint.",
	"rsm.config.storage.s3.storage.class":               "New objects get this storage class. `GLACIER` and `DEEP_ARCHIVE` are refused, and [some need a special bucket](tiered-storage.md#storage-classes).",
	"rsm.config.storage.s3.multipart.upload.part.size":  "The broker uploads a large object in parts of this many bytes.",
	"rsm.config.storage.s3.api.call.timeout":            "A call to the store fails after this many milliseconds, including its retries. With 0 it fails only when it makes no progress.",
	"rsm.config.storage.s3.api.call.attempt.timeout":    "One attempt of a call fails if its response has not begun after this many milliseconds. With 0 it fails only when it makes no progress.",
	"rsm.config.storage.aws.access.key.id":              "The id of the access key. Set at most one of this, the credentials file and the provider class.",
	"rsm.config.storage.aws.secret.access.key":          "The secret of the access key.",
	"rsm.config.storage.aws.session.token":              "The session token of a temporary access key.",
	"rsm.config.storage.aws.credentials.file":           "This properties file has aws.access.key.id, aws.secret.access.key and optionally aws.session.token. The broker reads it again every 10 seconds.",
	"rsm.config.storage.aws.credentials.provider.class": "The broker takes credentials only from this source. It is a class in software.amazon.awssdk.auth.credentials: `DefaultCredentialsProvider`, `EnvironmentVariableCredentialsProvider`, `WebIdentityTokenFileCredentialsProvider`, `ProfileCredentialsProvider`, `ContainerCredentialsProvider` or `InstanceProfileCredentialsProvider`.",
	"rsm.config.storage.aws.certificate.check.enabled":  "If this is false, the broker accepts any certificate of the store. It then sends segments to any server that answers at the store's address.",

	"rsm.config.key.prefix":                               "The keys of all objects begin with this text.",
	"rsm.config.key.prefix.mask":                          "The broker refuses true, because its logs and reports show the prefix.",
	"rsm.config.segment.format":                           "The format of the objects. The broker accepts only `kafka`.",
	"rsm.config.chunk.size":                               "The broker compresses and encrypts a segment in chunks of this many bytes.",
	"rsm.config.compression.enabled":                      "If this is true, the broker compresses the objects with zstd.",
	"rsm.config.compression.heuristic.enabled":            "If this is true, the broker does not compress a segment whose first batch is compressed. This needs rsm.config.compression.enabled=true.",
	"rsm.config.encryption.enabled":                       "If this is true, the broker encrypts new segments. With key pairs, you must set it to true or false.",
	"rsm.config.encryption.key.pair.id":                   "This key pair protects new segments.",
	"rsm.config.encryption.key.pairs":                     "The ids of all key pairs, including those that only older segments need.",
	"rsm.config.encryption.key.pairs.ID.public.key.file":  "This PEM file has the public RSA key of the pair `ID`.",
	"rsm.config.encryption.key.pairs.ID.private.key.file": "This PEM file has the private RSA key of the pair `ID`.",
	"rsm.config.custom.metadata.fields.include":           "The broker adds these facts to each segment in __remote_log_metadata: the size of its objects, their prefix, their key.",
	"rsm.config.upload.rate.limit.bytes.per.second":       "All uploads together send at most this many bytes a second. 0 means no limit.",

	"rlmm.config.remote.log.metadata.topic.num.partitions":     "The topic __remote_log_metadata gets this many partitions when it is created.",
	"rlmm.config.remote.log.metadata.topic.replication.factor": "The topic __remote_log_metadata gets this many replicas when it is created. If this is not set, it gets three, or fewer in a smaller cluster.",
	"rlmm.config.remote.log.metadata.topic.retention.ms":       "The topic __remote_log_metadata gets this value for retention.ms when it is created. Keep -1, or the brokers forget older remote segments.",
	"rlmm.config.remote.log.metadata.consume.wait.ms":          "A write to __remote_log_metadata fails if the broker has not read it back after this many milliseconds. The broker waits at least a second.",
}

// notes has sentences that follow the meaning.
var notes = map[string]string{
	"gracchus.create.topics":            "`compact+delete` names both policies. The settings of a relay topic work too: `out,failed,in:1:1:gracchus.relay.enable=true:gracchus.relay.failed.topic=failed:gracchus.relay.route.out=#`. If the cluster refuses a configuration, the start fails. `gracchus start --topic` sets this.",
	"gracchus.log.dir.stall.timeout.ms": "A partition whose only in-sync replica is there keeps its leader, and clients wait.",
	"gracchus.log.reserve.bytes":        "The file is `gracchus-reserve`. Uploads, groups and dead letters [share it](../design/storage.md#a-full-disk).",
	"gracchus.relay.memory.bytes":       "The limit includes the ids that find duplicates.",
	"log.cleaner.threads":               "It must be at least 1. A change at run time can at most halve or double it.",
	"log.retention.ms":                  "If this is not set, log.retention.minutes or log.retention.hours applies. The broker refuses 0.",
	"log.roll.ms":                       "If this is not set, log.roll.hours applies.",
	"log.roll.jitter.ms":                "If this is not set, log.roll.jitter.hours applies.",
	"log.flush.interval.ms":             "If this is not set, log.flush.scheduler.interval.ms applies.",
	"metric.reporters":                  "The class of that reporter is com.linkedin.kafka.cruisecontrol.metricsreporter.CruiseControlMetricsReporter. It cannot be added at run time.",
	"replica.selector.class":            "The broker refuses classes of your own.",
	"authorizer.class.name":             "The broker refuses other classes.",

	"group.consumer.assignors":                               "Kafka's class names work too.",
	"share.coordinator.snapshot.update.records.per.snapshot": "A large state gets one less often.",
	"share.coordinator.state.topic.min.isr":                  "If this is not set, it is no higher than the number of replicas.",
	"add.partitions.to.txn.retry.backoff.ms":                 "This applies to transactions of version 2.",
	"consumer.heartbeat.interval.ms":                         "It must be shorter than the session timeout.",
	"share.heartbeat.interval.ms":                            "It must be shorter than the session timeout.",
	"gracchus.paused":                                        "Each broker logs a change.",
	"gracchus.message.ttl.ms":                                "The highest value is ten years.",

	"gracchus.relay.enable":       "The topic must have no records, and it stays a relay topic.",
	"gracchus.relay.failed.topic": "Every relay topic needs it.",
	"gracchus.relay.check.topic":  "Half messages need it.",
	"gracchus.relay.check.max":    "With the defaults, that takes four days.",
	"gracchus.relay.delay.ms":     "It can be at most gracchus.relay.max.delay.ms. A half message gets the value that holds at its commit.",

	"remote.storage.enable":                         "Compacted topics, relay topics and the brokers' own topics cannot have it.",
	"gracchus.remote.upload.ms":                     "This bounds what a restore from the bucket lacks. Each segment is three objects, so prefer minutes to seconds.",
	"remote.log.manager.copy.max.bytes.per.second":  "This is an average: the broker pauses between segments.",
	"remote.log.manager.fetch.max.bytes.per.second": "The read-ahead counts too.",

	"gracchus.schema.registry.url":                     "It follows no redirects.",
	"gracchus.schema.registry.basic.auth.user.info":    "With http it is sent unencrypted.",
	"gracchus.schema.registry.timeout.ms":              "Each URL gets this time.",
	"gracchus.schema.registry.ssl.truststore.location": "The host name is always checked.",
}
