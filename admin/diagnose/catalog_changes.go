package diagnose

// This file is a part of the catalog of checks, from which the manual's page about "gracchus doctor" is generated. It has the checks
// about changes of a whole cluster: a restore, a migration from or to Kafka, and mirrors. The arguments of add are the check's id, its
// levels, what it finds, and what the operator should do.

var (
	restoreChecks = &section{
		title: "After a restore",
		intro: "A topic with one of these problems waits for your decision. `gracchus restore --pending` lists the topics. " +
			"`--confirm`, `--discard` and `--from-logs` are flags of `gracchus restore` too.",
	}

	CheckRestoreStrayLogs = restoreChecks.add(string(StrayLogs), onlyFailure,
		"A broker has logs that ZooKeeper does not account for: the topic was created, created again, expanded or moved after the "+
			"backup. These logs are neither served nor deleted. Nobody can create the topic or add partitions to it. "+
			"Their restored partitions get no leader.",
		"Stop all brokers, and run `--from-logs`. `--discard TOPIC` deletes these logs instead.")
	// CheckRestoreMissingLogs is skipped by a broker whose log directories are new, or whose cluster cannot have other brokers.
	CheckRestoreMissingLogs = restoreChecks.add(string(MissingLogs), onlyFailure,
		"No replica of a partition has a log: it was moved or deleted after the backup. "+
			"The partition gets no leader, so that new records cannot take the offsets of the old ones. "+
			"New log directories, and a single broker that no other can join, are exempt.",
		"Start all brokers. If none has the partition, delete the topic, or let the partition begin empty with `--confirm TOPIC`.")
	CheckRestoreLostRelay = restoreChecks.add(string(LostRelay), onlyFailure,
		"The logs are those of a relay topic, and the backup lacks its settings. It stores records and passes none on. "+
			"`--confirm` refuses it.",
		"Repeat `gracchus relay create` with all routes and settings, then run `--confirm TOPIC`. Or delete the topic.")
	CheckRestoreRecreatedRelay = restoreChecks.add(string(RecreatedRelay), onlyFailure,
		"A relay topic that had lost its settings has them again. It stores records and passes none on.",
		"Run `--confirm TOPIC`.")
	CheckRestoreRelay = restoreChecks.add(string(OldRelay), onlyFailure,
		"A relay topic has its routes from the backup, and they may have changed since. It stores records and passes none on.",
		"Check it with `gracchus relay describe`, correct it, then run `--confirm TOPIC`.")
	CheckRestoreLostQueue = restoreChecks.add(string(LostQueue), onlyFailure,
		"Queues read the topic and have no settings: they are newer than the backup, or never had any. `--pending` names them. "+
			"No queue gets records of the topic, its retention waits, and `consume --queue --exit` fails.",
		"Repeat `gracchus group create-queue`, then run `--confirm TOPIC`. "+
			"The queue keeps its place, and gets `read_committed` like a new one. "+
			"For a queue that still has no settings, `--confirm` warns, or refuses if the topic `dlq.QUEUE` exists.")
	CheckRestoreQueues = restoreChecks.add(string(OldQueues), onlyFailure,
		"Queues read the topic and have settings. Those from the backup may have changed since. "+
			"The effects are those of `restore-lost-queue`.",
		"Check each queue with `gracchus group config`, correct it, then run `--confirm TOPIC`.")
	CheckRestoreSettings = restoreChecks.add(string(OldSettings), onlyFailure,
		"The topic has a retention limit, compaction or unclean elections. These settings may have changed after the backup. "+
			"So they do not apply yet, and the logs grow.",
		"Correct the settings with `gracchus config alter`, then run `--confirm TOPIC`.")
)

var (
	migrationChecks = &section{
		title: "Before a migration",
		intro: "Only `gracchus check-migration` makes these checks. " +
			"It also reports `offline-partitions`, `under-min-isr` and `under-replicated`.",
	}

	CheckKRaft = migrationChecks.add("kraft", onlyFailure,
		"The cluster has begun to move to KRaft.",
		"Return to ZooKeeper first.")
	CheckNoBroker = migrationChecks.add("no-broker", onlyWarning,
		"No broker runs, so releases, settings and replicas are unknown.",
		"Start the cluster, and repeat the check.")
	CheckSilentBroker = migrationChecks.add("silent-broker", onlyWarning,
		"A broker does not respond, so its release and its settings are unknown.",
		"If it wants TLS or authentication, add `--command-config`.")
	CheckRegistration = migrationChecks.add("registration", onlyFailure,
		"A broker's registration in ZooKeeper cannot be read.",
		"Restart the broker.")
	CheckOldKafka = migrationChecks.add("old-kafka", onlyFailure,
		"Brokers run a release before Kafka 3.9.",
		"Upgrade them to 3.9, with the present release as `inter.broker.protocol.version`.")
	CheckOldProtocol = migrationChecks.add("old-protocol", onlyFailure,
		"Brokers have an `inter.broker.protocol.version` before 3.9.",
		"When all brokers run Kafka 3.9, set it to 3.9, and restart them one after the other.")
	CheckRefusedSetting = migrationChecks.add("refused-setting", onlyFailure,
		"Gracchus does not start with a setting in a file, of a running broker, or in ZooKeeper.",
		"Change the setting, or keep Kafka if you need it. Replace a policy class [by rules](migration.md#policy-classes).")
	CheckRefusedTopicSetting = migrationChecks.add("refused-topic-setting", onlyFailure,
		"Gracchus does not support a setting of a topic. Or topics are tiered, and a file leaves tiered storage off.",
		"Change the topic's setting, or keep Kafka if you need it. For tiered topics, give the file the store's settings.")
	CheckLogDirectory = migrationChecks.add("log-directory", onlyFailure,
		"A log directory is relative, or is in `/tmp` or `/var/tmp`, such as `/tmp/kafka-logs` of Kafka's sample file. "+
			"The service of Gracchus would not find the records there.",
		"Stop Kafka, move the directory, and correct `log.dirs`.")
	CheckNetworkACLs = migrationChecks.add("network-acls", onlyWarning,
		"ACLs name [networks](security.md#acls-for-networks), which the present brokers ignore. Gracchus enforces them: "+
			"an Allow begins to let the whole network in, and a Deny begins to stop it.",
		"Remove those that you do not want.")
	CheckReassignment = migrationChecks.add("reassignment", onlyWarning,
		"Partitions are moving.",
		"Wait until `gracchus cluster moves` shows none.")
	CheckTieredStoreUnknown = migrationChecks.add("tiered-store-unknown", onlyWarning,
		"Topics are tiered, but the command got no file, and brokers hide the settings of their store.",
		"Add `--config` with a broker's `server.properties`.")
	CheckTieredCompacted = migrationChecks.add("tiered-compacted", onlyWarning,
		"A tiered topic has the cleanup policy `compact`. Kafka does not tier such a topic, and Gracchus does not compact it.",
		"Check its retention, then set `cleanup.policy=delete`.")
	CheckTieredStoresDiffer = migrationChecks.add("tiered-stores-differ", onlyWarning,
		"The files name different remote stores.",
		"Give all brokers the same bucket or folder, and the same key prefix.")
)

var (
	returnChecks = &section{
		title: "Before a return to Kafka",
		intro: "`gracchus check-migration --to-kafka` adds these checks.",
	}

	CheckMirrorTopics = returnChecks.add("mirror-topics", eitherLevel,
		"Topics have the settings of a mirror. It is a failure while they follow or are fenced, because Kafka would take writes.",
		"Switch them, delete the mirror, and remove `gracchus.mirror.state`.")
	CheckNetworkACLsLost = returnChecks.add("network-acls-lost", onlyFailure,
		"ACLs name networks. On Kafka 3.9 such a Deny stops nobody, and such an Allow lets nobody in.",
		"Replace them by ACLs for single addresses, or by a firewall.")
	CheckRulesBeforeKafka = returnChecks.add("topic-rules", onlyWarning,
		"The cluster has [rules for topics](topic-rules.md). Kafka keeps them, but enforces none.",
		"Give the Kafka brokers a policy class, and guard the topics with ACLs or `delete.topic.enable=false`.")
	CheckConsumerProtocol = returnChecks.add("consumer-protocol", onlyFailure,
		"Groups have members that use the consumer protocol. Kafka 3.9 keeps the offsets, but refuses the members.",
		"Restart the consumers with `group.protocol=classic`, one after the other.")
	CheckStreamsProtocol = returnChecks.add("streams-protocol", onlyFailure,
		"Streams groups have members. Kafka 3.9 keeps the offsets, but has no streams groups.",
		"Stop all instances of the application, and wait until its group is empty. Then start them with `group.protocol=classic`.")
	CheckShareGroupMembers = returnChecks.add("share-group-members", onlyFailure,
		"Queues have workers. Kafka 3.9 has no share groups.",
		"Let the workers finish their records, and stop them.")
	CheckShareGroupState = returnChecks.add("share-group-state", onlyWarning,
		"Queues without workers have a state that Kafka 3.9 keeps, but does not use. Retention can delete their unfinished records.",
		"Leave `__share_group_state` as it is if you will come back. Otherwise delete the groups.")
	CheckGroupSettings = returnChecks.add("group-settings", onlyWarning,
		"Groups have settings that Kafka 3.9 ignores.",
		"Nothing. They apply again when Gracchus returns.")
	CheckDeadLetterSettings = returnChecks.add("dead-letter-settings", onlyWarning,
		"Topics have `errors.deadletterqueue.group.enable`. Kafka 3.9 refuses every change of their configuration that keeps it.",
		"Delete the setting, unless you will come back.")
	CheckNewerTopicSettings = returnChecks.add("newer-topic-settings", onlyWarning,
		"Topics have `max.decompressed.message.bytes` or `remote.copy.lag.*`. Kafka 3.9 ignores these settings, "+
			"and refuses every change of a configuration that keeps them.",
		"Delete the settings, unless you will come back.")
	CheckTransactionsVersion2 = returnChecks.add("transactions-version-2", onlyWarning,
		"Producers may use version 2 of transactions. "+
			"With Kafka 3.9, their records can be committed or aborted with the wrong transaction.",
		"Stop transactional producers with Java 4 or franz-go. Start them again when the first Kafka broker runs.")
	CheckGroupsUnknown = returnChecks.add("groups-unknown", onlyWarning,
		"Not all brokers have listed their groups.",
		"Remove the cause in the line that begins with `skipped`, and repeat the check.")
	CheckRelayPending = returnChecks.add("relay-pending", onlyFailure,
		"Relay topics have pending records. Kafka keeps them, but passes none on.",
		"Stop the producers. Wait until timers are due and half messages are decided, or cancel them.")
	CheckRelayUnknown = returnChecks.add("relay-unknown", onlyFailure,
		"Leaders of relay partitions do not say what is pending.",
		"Let brokers of Gracchus lead them, and repeat the check.")
	CheckRelaySettings = returnChecks.add("relay-settings", onlyWarning,
		"Relay topics exist. "+
			"Kafka stores new records there without passing them on, and refuses every change of their configuration that keeps the relay "+
			"settings.",
		"Let producers write to the targets, wait until nothing is pending, and delete the relay topics.")
	CheckTieredSettings = returnChecks.add("tiered-settings", onlyWarning,
		"Kafka could not read the remote segments with the properties in a file.",
		"Install Aiven's tiered storage plugin, and add the properties that the message lists.")
)

var (
	mirrorChecks = &section{
		title: "Mirrors",
		intro: "The line about a mirror, or its first problem, also has its [lag and progress](mirror.md#how-far-behind-is-the-copy).",
	}

	CheckMirrorSource = mirrorChecks.add("mirror-source", onlyFailure,
		"A broker cannot use the source of a mirror, or lacks the feature `mirror.version`.",
		"Remove the cause that the message names. If the source is lost, run `gracchus mirror failover`.")
	CheckMirrorUnsupported = mirrorChecks.add("mirror-unsupported", eitherLevel,
		"A broker lacks the feature `mirror.version`, and a topic is a copy or fenced. It is only a warning for a promoted topic.",
		"Replace or stop the broker. [Going back to Kafka](mirror.md#go-back-to-kafka) needs some steps first.")
	CheckMirrorStopped = mirrorChecks.add("mirror-stopped", onlyFailure,
		"A partition has stopped following, or a matching topic or the ACLs cannot be copied.",
		"Look up its [state](mirror.md#states).")
	CheckMirrorWaiting = mirrorChecks.add("mirror-waiting", onlyWarning,
		"A partition, a group or a switch waits for something that may pass. A topic is `discarding`. The copy has been behind for a minute, "+
			"and does not catch up. A log starts later than the source's. The mirror does not look for new topics. A drill is under way. "+
			"The copy of ACLs is paused although no topic is promoted. "+
			"A streams group [would lack its state](mirror.md#kafka-streams). Or the source has deleted records before they were copied.",
		"If it lasts, remove the cause that the message names.")
	CheckMirrorLacking = mirrorChecks.add("mirror-lacking", onlyFailure,
		"The source has records of a promoted topic that this cluster lacks.",
		"Move their producer, copy the records by hand, and delete the mirror.")
)
