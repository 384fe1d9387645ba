package diagnose

// This file lists checks of "gracchus doctor", in sections. It only describes them, for the reference in docs/reference/doctor.md. The
// arguments of add are the check's id, its levels, what it finds, and what the operator should do.

var (
	connectionChecks = &section{title: "Connections"}

	CheckNoConnection = connectionChecks.add("no-connection", onlyFailure,
		"`doctor` cannot connect or authenticate to any bootstrap server, or the server names no brokers.",
		"Correct the cause that the message names, and run `doctor` again.")
	CheckBootstrapServer = connectionChecks.add("bootstrap-server", onlyWarning,
		"One of several bootstrap servers does not respond, and is not the address of a running broker. Only `doctor` checks this.",
		"Start its broker, or remove it from `bootstrap.servers` of the clients.")
	CheckUnreachableBroker = connectionChecks.add("unreachable-broker", onlyFailure,
		"A broker does not respond at the address that clients get for it. "+
			"Such a client connects to the bootstrap server, and then hangs.",
		"Start the broker, or correct its `advertised.listeners`, the DNS name, the firewall or the certificate. "+
			"The message says which.")
	CheckWrongBroker = connectionChecks.add("wrong-broker", onlyFailure,
		"Another broker or another cluster responds at a broker's address.",
		"Set the broker's `advertised.listeners` to an address that leads to it.")
	CheckBrokenLink = connectionChecks.add("broken-link", onlyWarning,
		"The [probes](failover.md) from one broker to another are refused, get no response, "+
			"or were interrupted twice in 30 seconds. One end is demoted meanwhile, or is about to be evicted.",
		"Start the broker. If it runs, check the advertised address of its inter-broker listener, the firewalls and the routes.")
	CheckBrokerLogin = connectionChecks.add("broker-login", onlyFailure,
		"A broker reaches another, but its password, its SASL mechanism or a certificate is refused, or it lacks `ClusterAction` there. "+
			"Replication and changes of leaders then fail. Each broker [tries its logins](security.md#logins-between-brokers) by itself.",
		"Correct the JAAS entry, `sasl.mechanism.inter.broker.protocol`, the key store, the trust store or `super.users`. "+
			"The message says which, and where.")
	CheckEvictedBroker = connectionChecks.add("evicted-broker", onlyWarning,
		"A broker is [evicted](failover.md), and still has its ZooKeeper session. The message says when, by whom, and which links failed.",
		"Start the broker if its process has ended. Otherwise repair its network or its machine. It comes back without a restart.")
	CheckNotReady = connectionChecks.add("not-ready", onlyWarning,
		"The broker on this machine runs, but is not ready, for example because it is [fenced](failover.md). "+
			"Only `doctor` checks this, as the broker's user or as root.",
		"Wait if the broker starts or stops. Otherwise correct the cause that the message names.")
)

var (
	partitionChecks = &section{title: "Partitions and replicas"}

	CheckOfflinePartitions = partitionChecks.add("offline-partitions", onlyFailure,
		"Partitions have no leader. "+
			"Their in-sync replicas are down, on a failed disk or on a broker that cannot tier them, they wait after a restore, "+
			"or the controller has not chosen one.",
		"Start the broker or repair the disk that the message names. After a restore, run `gracchus restore --pending`. "+
			"Otherwise read the controller's log.")
	CheckWaitingPartitions = partitionChecks.add("waiting-partitions", onlyFailure,
		"Partitions [wait](elections.md#a-partition-waits) and serve nobody, because their elected leader may have lost records "+
			"that absent replicas have.",
		"Bring back the brokers that the message names, with their disks. Or [give up](elections.md#giving-up) the records that "+
			"only they have.")
	CheckUnderMinISR = partitionChecks.add("under-min-isr", eitherLevel,
		"Partitions have fewer in-sync replicas than `min.insync.replicas`, so producers with `acks=all` get errors. "+
			"It is only a warning if the topic has fewer replicas than that setting.",
		"Bring the missing replicas back into sync. For the warning, add replicas or lower the setting.")
	CheckUnderReplicated = partitionChecks.add("under-replicated", onlyWarning,
		"Replicas are not in sync: their broker is down or cannot tier them, their disk has failed, or they are behind. "+
			"Replicas that a move adds do not count.",
		"Start the broker or repair the disk. Run `gracchus cluster decommission` for a broker that is lost. "+
			"A broker that has just started needs time.")
	CheckWeakInternalTopics = partitionChecks.add("weak-internal-topics", onlyWarning,
		"An [internal topic](clusters.md#internal-topics) has fewer replicas than the running brokers allow, up to three. "+
			"Or it has three, and `min.insync.replicas=1`. `__consumer_offsets` may inherit that value from the brokers.",
		"Run `gracchus cluster replicate-internal-topics --execute`. It names the settings that keep a topic weak.")
	CheckLostRecords = partitionChecks.add("lost-records", onlyWarning,
		"Partitions have [lost committed records](losses.md), or may have, for example in a power failure or an unclean election. "+
			"Or a relay topic cannot forward lost records again. The partitions of one event share a message.",
		"Read the whole list with `gracchus cluster losses`, produce again what you need, and acknowledge the list.")
	CheckSetAsideRecords = partitionChecks.add("set-aside-records", onlyWarning,
		"A replica had committed records that its leader lacked, for example after an unclean election. "+
			"It has [set them aside](repair.md#records-that-are-set-aside), and consumers no longer get them.",
		"Read the files with `gracchus log dump`, and produce again what you need. Then delete the files, or move them elsewhere.")
	CheckWaitingDeletions = partitionChecks.add("waiting-deletions", onlyWarning,
		"The [deletion of a topic](clusters.md#deletions-that-wait) waits for a broker that is down, has failed to delete a replica, "+
			"or takes more than a minute. The topic's name stays taken.",
		"Start the broker or repair its disk. For a broker that is lost, start one with its id and empty log directories. "+
			"Or run `gracchus cluster decommission`, if the other brokers are enough for all replicas.")
	CheckRefusedReplicas = partitionChecks.add("refused-replicas", onlyWarning,
		"A broker refuses replicas, because their directories have another topic's id. Usually a topic of the same name was "+
			"[deleted without this broker](clusters.md#deletions-that-wait). These replicas fetch nothing, and moves to them do not end.",
		"Stop the broker, move the directories out of its log directories, and start it. "+
			"The message says if a directory must be renamed instead.")
	CheckLeftThrottle = partitionChecks.add("left-throttle", onlyWarning,
		"No partition is moving, but the throttle of a move is left, also one of Kafka's tool. "+
			"A throttle for all replicas of a topic does not count.",
		"Run `gracchus cluster resume`. After another tool, delete the topic's two `throttled.replicas` settings.")
)

var (
	brokerChecks = &section{
		title: "Brokers and their machines",
		intro: "`doctor` checks `key-store`, `clock` and `open-zookeeper` only on a broker's machine, with its `server.properties`.",
	}

	CheckFailedDisk = brokerChecks.add("failed-disk", onlyFailure,
		"A log directory has failed.",
		"Repair the disk, then restart the broker.")
	CheckFullDisk = brokerChecks.add("full-disk", eitherLevel,
		"Less than 10 % of a log directory's file system is free. Below 64 MiB it is a failure.",
		"Shorten `retention.ms` of the largest topics, delete topics, or enlarge the disk. "+
			"For tiered topics, bring the store back if it is away, and shorten `local.retention.ms`.")
	CheckSlowDisk = brokerChecks.add("slow-disk", eitherLevel,
		"In the last minutes, a write has taken a second or more, or half of the journal's syncs have taken 50 ms or more. "+
			"It is a failure while writes are pending and none completes.",
		"Check the disk, and what else uses it. Or move partitions to another disk.")
	CheckVolatileDisk = brokerChecks.add("volatile-disk", onlyWarning,
		"A log directory is on tmpfs or ramfs, which ignore syncs, and the broker's topics are durable by default. "+
			"The check cannot see a disk or a hypervisor that ignores syncs.",
		"Put the log directory on a disk. If its records may be lost, set `gracchus.durable=false` for the broker.")
	CheckDamagedFiles = brokerChecks.add("damaged-files", onlyFailure,
		"A broker has found [damage](damage.md) in its files, also in those of internal topics, and has not repaired it yet. "+
			"Or no replica has the records intact.",
		"Make sure that all replicas run. `gracchus cluster damage` lists the files and offsets, and says what each repair waits for. "+
			"[If no replica is intact](damage.md#if-no-replica-is-intact), `gracchus cluster skip-damage` gives the records up.")
	CheckEndedDamage = brokerChecks.add("ended-damage", onlyWarning,
		"A broker has found damage in the last 3 days, which has since been repaired, skipped or removed.",
		"Look for errors of the disk in the kernel's log and with `smartctl`.")
	CheckDiskToReplace = brokerChecks.add("disk-to-replace", onlyWarning,
		"A log directory was damaged in 3 or more [separate incidents](damage.md#incidents) within 30 days.",
		"[Replace the disk](damage.md#replacing-a-disk).")
	CheckOverdueScrub = brokerChecks.add("overdue-scrub", onlyWarning,
		"The [scrubber](damage.md#the-scrubber) has not ended a check of all logs of a directory for two periods.",
		"See its progress with `gracchus cluster scrub`. Raise `gracchus.log.scrub.max.bytes.per.second` or the period.")
	CheckOpenFiles = brokerChecks.add("open-files", onlyWarning,
		"A broker has 80 % of the files open that it may open, or its limit is below 10,000.",
		"Raise the limit with `ulimit -n` or the service's `LimitNOFILE`, then restart the broker.")
	CheckFullBudget = brokerChecks.add("full-budget", onlyWarning,
		"A [budget](../design/budgets.md) of a broker has refused work in the last ten minutes, or has made it wait. "+
			"Waits count if those of half a minute have a mean of 100 ms, and a sum of 5 s. "+
			"A budget that a start or a fail-over can fill counts only if it stays full for about two minutes, or eight for background work. "+
			"A broker with too little memory to be the controller counts as long as that is so.",
		"Raise the setting, give the broker more memory or cores, or change the clients. The message says which.")
	CheckCertificate = brokerChecks.add("certificate", eitherLevel,
		"A certificate expires within 21 days. It is a failure if it has expired, or is not valid yet.",
		"Renew it, and put it into the key store. If it is not valid yet, check the clock.")
	CheckKeyStore = brokerChecks.add("key-store", onlyFailure,
		"A listener cannot use its certificates.",
		"Correct the `ssl` properties, or the file.")
	CheckRefusedSecret = brokerChecks.add("refused-secret", onlyFailure,
		"A running pod of the Helm chart has not applied a change of the Secret with its certificate or its users.",
		"Correct the Secret before the pod restarts. The pod tries again each minute.")
	CheckFaultsAllowed = brokerChecks.add("faults-allowed", onlyWarning,
		"A broker has `gracchus.faults.enable=true`, so clients can cause [faults](faults.md) and crash it.",
		"Unless the cluster is for tests, remove the setting and restart the broker.")
	CheckUnknownSetting = brokerChecks.add("unknown-setting", onlyWarning,
		"A dynamic broker setting has a misspelt name, a topic's name for it, or the prefix of a listener that no broker has. "+
			"The check needs the right to describe the brokers' settings.",
		"Delete the setting. The message suggests a similar name if there is one.")
	CheckClock = brokerChecks.add("clock", onlyWarning,
		"A broker's clock differs from that of ZooKeeper by 5 seconds or more.",
		"Use NTP on both machines. Retention, tokens and certificates depend on the time.")
	CheckZooKeeper = brokerChecks.add("zookeeper", eitherLevel,
		"ZooKeeper takes 500 ms or more to respond. It is a failure if a broker has no connection to it.",
		"Start ZooKeeper, or the broker that runs the embedded one, or repair the network. Give a slow ZooKeeper a disk of its own.")
	CheckIgnoredNetworkACLs = brokerChecks.add("ignored-network-acls", onlyWarning,
		"ACLs name [networks](security.md#acls-for-networks), and a broker ignores them. There such a Deny stops nobody, "+
			"and such an Allow lets nobody in. The check needs `Describe` on the cluster.",
		"Run Gracchus on the broker. Until then, add ACLs for single addresses.")
	CheckMalformedNetworkACLs = brokerChecks.add("malformed-network-acls", onlyWarning,
		"Stored ACLs have a malformed network, such as `10.0.0.0/33`. They match no client. `check-migration` reports them too.",
		"Add the correct ACLs, and remove these.")
	CheckOpenZooKeeper = brokerChecks.add("open-zookeeper", onlyWarning,
		"Everybody who can connect to ZooKeeper can change passwords and ACLs.",
		"Make ZooKeeper require authentication, or set `zookeeper.set.acl=true` and run `gracchus protect-znodes`.")
)

var (
	ruleChecks = &section{title: "Rules for topics"}

	CheckRuleViolation = ruleChecks.add("rule-violation", onlyWarning,
		"Existing topics break a bound of [a rule](topic-rules.md). The check uses the defaults of one broker.",
		"Change the topics, or name them in the rule's `except`.")
	CheckUnenforcedRules = ruleChecks.add("unenforced-rules", onlyWarning,
		"The cluster has rules, and a running broker knows none, as with Kafka.",
		"Run Gracchus on that broker, and rely on ACLs until then.")
	CheckBrokenRule = ruleChecks.add("broken-rule", onlyWarning,
		"A stored rule has a mistake, so it refuses all changes of its topics. `check-migration` reports it too.",
		"Correct or remove it with `gracchus config alter broker --default`.")
)

var (
	groupChecks = &section{title: "Consumer groups and transactions"}

	CheckGrowingLag = groupChecks.add("growing-lag", onlyWarning,
		"A group's lag has grown for at least three minutes, by a tenth or more, to 100 records or more. "+
			"A consumer that falls behind and catches up does not count.",
		"Read the consumers' logs, then start more consumers. Delete a group that nobody needs.")
	CheckGroupNearRetention = groupChecks.add("group-near-retention", onlyWarning,
		"Records that a group has not read have half the age of `retention.ms`, or an estimated half of `retention.bytes`.",
		"Start more consumers, or raise that setting. Delete a group that nobody needs.")
	CheckGroupLostRecords = groupChecks.add("group-lost-records", onlyWarning,
		"Retention or DeleteRecords has [removed records that a group has not read](losses.md#groups-that-retention-overtakes). "+
			"After its consumers have skipped them, the warning stays for a day, or until the group's coordinator changes.",
		"Send the missing records again, and raise the topic's retention. Reset the offsets of a stopped group, or delete it.")
	CheckOffsetBeyondEnd = groupChecks.add("offset-beyond-end", onlyWarning,
		"The offset of a group or a queue is [beyond the end of a log](losses.md#offsets-beyond-the-end), so it can skip new records. "+
			"Topics that a mirror copies do not count.",
		"Stop its members, and set the offset back with `gracchus group reset-offsets`.")
	CheckStreamsNotReady = groupChecks.add("streams-not-ready", eitherLevel,
		"A streams group has members, but its topics do not fit its topology, so they get no tasks. "+
			"It is a warning if the topics show no cause any more.",
		"Create missing source topics, and give joined topics the same number of partitions. Let the application create its internal topics. "+
			"If one has the wrong number of partitions, go back to the earlier topology, or reset the application.")
	CheckHangingTransaction = groupChecks.add("hanging-transaction", onlyFailure,
		"A transaction holds back consumers with `read_committed`, and no coordinator will end it.",
		"Run `gracchus txn abort --producer-id ID`.")
	CheckIncompleteTransaction = groupChecks.add("incomplete-transaction", onlyWarning,
		"A transaction has [lost a part](losses.md), or may have. Consumers can have seen the rest.",
		"Find its id with `gracchus cluster losses`, compare that producer's records in all its topics, and acknowledge the list.")
	CheckLongTransaction = groupChecks.add("long-transaction", onlyWarning,
		"Another transaction has held back such consumers for 30 seconds or more.",
		"Look at its producer. If that is gone, wait for the transaction's timeout, or abort it. "+
			"If the coordinator is ending it, its partitions need leaders and enough in-sync replicas.")
)

var (
	tieredChecks = &section{
		title: "Tiered storage",
		intro: "`doctor` shows the errors that leaders have met. It does not open the store itself. " +
			"An error is a failure if it stops reads, and a warning if it stops uploads or deletions.",
	}

	CheckTieredStoreUnavailable = tieredChecks.add("tiered-store-unavailable", eitherLevel,
		"The store does not respond, or is too slow.",
		"Check that the store runs, that the bucket or folder exists, and that the brokers reach it. They try again by themselves.")
	CheckTieredStoreDenied = tieredChecks.add("tiered-store-denied", eitherLevel,
		"The store refuses the credentials.",
		"Give the brokers credentials that may read, write, list and delete. "+
			"Keys in the environment or in `server.properties` need a restart.")
	CheckTieredObjectMissing = tieredChecks.add("tiered-object-missing", eitherLevel,
		"An object is missing.",
		"Check that all brokers use the same store, and that no lifecycle rule deletes objects. "+
			"Put the object back, or give up its records and all older ones with `gracchus topic trim --to-offset`.")
	CheckTieredObjectDamaged = tieredChecks.add("tiered-object-damaged", eitherLevel,
		"An object is damaged or cut, or cannot be decrypted.",
		"Put back an intact version, or the key pair that encrypted it. "+
			"Otherwise give up its records and all older ones with `gracchus topic trim --to-offset`.")
	CheckTieredMetadata = tieredChecks.add("tiered-metadata", eitherLevel,
		"A leader cannot read or write `__remote_log_metadata`.",
		"Make sure that this topic exists, has leaders and enough in-sync replicas, and that ACLs let the brokers use it. "+
			"If a full disk has used up its reserve, free a megabyte on it.")
	CheckTieredDisk = tieredChecks.add("tiered-disk", eitherLevel,
		"A leader cannot read the local segment.",
		"Check that its disk works and has room, and verify the segment with `gracchus log dump`.")
	CheckTieredFailure = tieredChecks.add("tiered-failure", eitherLevel,
		"A leader reports a cause that `doctor` does not know.",
		"Read the broker's log.")
	CheckTieredBehind = tieredChecks.add("tiered-behind", onlyWarning,
		"A rolled segment has waited 10 minutes for its upload, although no upload fails.",
		"Wait if the topic has just become tiered. "+
			"Otherwise check the network, and raise `remote.log.manager.copy.max.bytes.per.second` or "+
			"`remote.log.manager.copier.thread.pool.size`.")
	CheckTieredHeld = tieredChecks.add("tiered-held", onlyWarning,
		"A rolled segment has waited 10 minutes for an open transaction, or for the high watermark.",
		"End the transaction that `gracchus txn list` shows, or bring the replicas back into sync.")
	CheckTieredMetadataReplicas = tieredChecks.add("tiered-metadata-replicas", onlyWarning,
		"`__remote_log_metadata` has fewer replicas than a tiered topic.",
		"Add replicas with `gracchus topic alter --replication-factor`.")
	CheckTieredMetadataRetention = tieredChecks.add("tiered-metadata-retention", onlyWarning,
		"`__remote_log_metadata` has a shorter `retention.ms` than a tiered topic, or any `retention.bytes`.",
		"Set both to -1.")
	CheckTieredOff = tieredChecks.add("tiered-off", eitherLevel,
		"A broker has tiered storage off. It is a failure if the broker has a replica of a tiered topic.",
		"Set `gracchus.remote.url`, or Kafka's settings for tiered storage, and restart the broker.")
	CheckTieredDifferentStores = tieredChecks.add("tiered-different-stores", onlyWarning,
		"Brokers name different buckets, prefixes, folders or endpoints. "+
			"Brokers of Kafka, and endpoints from the environment, are not compared.",
		"Copy all objects into one store, and give all brokers the same settings.")
	CheckTieredLocalFolder = tieredChecks.add("tiered-local-folder", onlyWarning,
		"The store is a folder that is not on a network file system, and the brokers have different host names.",
		"Copy the files into a bucket, or use a network file system. Containers with one shared volume need no change.")
)
