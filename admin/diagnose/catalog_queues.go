package diagnose

// This file lists the checks of queues and relay topics for the documentation. Other files perform them. The arguments of add are the
// check's id, its levels, what it finds, and what the operator should do.

var (
	queueChecks = &section{title: "Queues"}

	CheckQueueWithoutWorkers = queueChecks.add("queue-without-workers", onlyWarning,
		"A queue has a lag and no workers. The lag includes transaction markers that no worker has passed yet, "+
			"such as the one after resent dead letters. gracchus group peek lists only the real jobs.",
		"Start the workers, or delete the group.")
	CheckQueueTopicWithoutWorkers = queueChecks.add("queue-topic-without-workers", onlyWarning,
		"A queue has workers, but none of them subscribes to one of its topics, and that topic has jobs.",
		"Add the topic to their subscription. Or stop them, and remove it with `gracchus group delete-offsets`.")
	CheckQueuePriority = queueChecks.add("queue-priority", onlyWarning,
		"A broker leads a partition of a queue, but none of a topic with a higher priority. So it delivers jobs while more urgent ones wait.",
		"Give the topics the same leaders with `gracchus topic move`. After the restart of a broker, `gracchus topic elect` may be enough.")
	CheckQueueDeadLetterTopic = queueChecks.add("queue-dead-letter-topic", eitherLevel,
		"The dead letter topic is missing, or does not allow dead letters. It is a failure as soon as a letter waits.",
		"Create the topic if it is missing, and give it `errors.deadletterqueue.group.enable=true`.")
	CheckQueueWeakDeadLetterTopic = queueChecks.add("queue-weak-dead-letter-topic", onlyWarning,
		"The dead letter topic has fewer replicas than a topic of the queue, or less safe settings. The console does not check this.",
		"Change it with `gracchus config alter topic` or `gracchus topic alter --replication-factor`.")
	CheckQueueDeadLetterLoop = queueChecks.add("queue-dead-letter-loop", onlyWarning,
		"A queue's dead letters come back to it, directly or through other queues. `group create-queue` and `group config` warn too.",
		"Name another topic with `gracchus group config --dead-letter-topic`. "+
			"Or stop reading that topic, and remove it with `gracchus group delete-offsets`.")
	CheckQueueBlocked = queueChecks.add("queue-blocked", onlyFailure,
		"Dead letters cannot be written, although their topic exists and allows them.",
		"Remove the cause that the message names. The letters wait until then.")
	CheckQueueNearRetention = queueChecks.add("queue-near-retention", onlyWarning,
		"Unfinished records have half the age of `retention.ms`, or an estimated half of `retention.bytes`. "+
			"The console does not check this.",
		"Start more workers, or raise that setting.")
	CheckQueueCompactedTopic = queueChecks.add("queue-compacted-topic", onlyWarning,
		"A queue has a lag in a compacted topic, where a later record removes an earlier one. The console does not check this.",
		"Set `cleanup.policy=delete` if workers must get every record.")
	CheckQueueLostRecords = queueChecks.add("queue-lost-records", onlyWarning,
		"Retention or DeleteRecords has removed unfinished records. The count includes transaction markers and aborted records. "+
			"After workers have passed them, the warning stays for a day, or until the leader drops the queue's counters.",
		"Send the missing jobs again. Start more workers, or raise the topic's retention.")
	CheckQueuePaused = queueChecks.add("queue-paused", onlyWarning,
		"A queue is paused.",
		"Run `gracchus group resume`.")
	// CheckQueueLimit is about a leader's limits, such as those of locks and of memory. The limit of locks has further
	// conditions, because a busy queue often reaches it.
	CheckQueueLimit = queueChecks.add("queue-limit", onlyWarning,
		"A partition holds back new jobs at a limit. "+
			"A limit of locks counts only if a job is held for a minute, or 1,000 failed jobs wait for a retry.",
		"Restart the workers that hang: `gracchus group peek` names them. "+
			"Otherwise let the workers finish the waiting jobs, or raise the limit that the message names.")
	CheckQueueLongJob = queueChecks.add("queue-long-job", onlyWarning,
		"A worker has held a job for an hour. The message names the worker.",
		"Restart the worker if the job should not take so long. The job then comes again.")
	CheckQueueIdleWorkers = queueChecks.add("queue-idle-workers", onlyWarning,
		"In a queue without prefetch, at most half of the workers hold all jobs in flight. "+
			"They hold ten or more each on average, and at least one job has been held for 10 seconds.",
		"Run `gracchus group config GROUP --prefetch auto`.")
	CheckQueueRetries = queueChecks.add("queue-retries", onlyWarning,
		"1,000 failed jobs wait for their next delivery.",
		"Find the cause in the workers' logs. Meanwhile, `gracchus group pause` keeps the jobs from using up their deliveries.")
	CheckQueueBlockedKeys = queueChecks.add("queue-blocked-keys", onlyWarning,
		"1,000 jobs wait for their keys, in partitions where a job is held for a minute, or where only failed jobs are ahead.",
		"Run `gracchus group peek --blocking-keys`, and find out why those jobs fail or take so long.")
	CheckQueueLockTimeouts = queueChecks.add("queue-lock-timeouts", onlyWarning,
		"At least 10 locks have expired since the last change of leaders, and at least one for every 20 accepted jobs.",
		"Set `--prefetch auto` with `gracchus group config`. For slow jobs, set a longer `--lock`, or `--lock session`.")
	CheckQueueExpiredJobs = queueChecks.add("queue-expired-jobs", onlyWarning,
		"At least one job for every 20 accepted ones has expired since the last change of leaders.",
		"Start more workers, or raise `gracchus.message.ttl.ms`.")
	CheckQueueState = queueChecks.add("queue-state", eitherLevel,
		"Partitions of `__share_group_state` lack replicas, or have only one replica in a cluster. "+
			"It is a failure if they have no leader, or too few in-sync replicas.",
		"Bring the missing replicas back, or add replicas with `gracchus topic alter --replication-factor`.")
)

var (
	relayChecks = &section{title: "Relay topics"}

	// CheckRelayUnanswered finds half messages that have got a second check.
	CheckRelayUnanswered = relayChecks.add("relay-unanswered", onlyWarning,
		"A half message has got no decision between two checks.",
		"Run the service that reads the check topic. It must send each decision to the partition in the header `relay.source`.")
	CheckRelayBlocked = relayChecks.add("relay-blocked", eitherLevel,
		"A topic does not take its records. After 10 seconds it is a failure.",
		"Remove the cause that the message names, such as a missing leader. The records wait until then.")
	CheckRelayOverdue = relayChecks.add("relay-overdue", onlyWarning,
		"Timers or checks are 30 seconds late or more, and no target blocks.",
		"Look for an open transaction or missing replicas. "+
			"If there are none, the leader is overloaded, and the topic needs more partitions.")
	CheckRelayMemory = relayChecks.add("relay-memory", onlyFailure,
		"A leader has refused records at `gracchus.relay.memory.bytes` in the last minute. Its log says so once a minute.",
		"Raise that setting, spread the partitions over more brokers, or lower `gracchus.relay.dedup.window.ms`.")
	CheckRelayMissingTopic = relayChecks.add("relay-missing-topic", onlyFailure,
		"A target or the failed, check or alternate topic was deleted, or has become a relay topic.",
		"Create the topic, remove the route, or name another topic.")
	CheckRelayWeakTopic = relayChecks.add("relay-weak-topic", onlyWarning,
		"A target or the failed, check or alternate topic takes smaller records than the relay topic, has fewer replicas, or has less "+
			"safe settings.",
		"Change it with `gracchus config alter topic` or `gracchus topic alter --replication-factor`.")
	CheckRelayPaused = relayChecks.add("relay-paused", onlyFailure,
		"A leader has paused partitions after an error, and passes none of their records on.",
		"Remove the cause that the message and the broker's log name. The broker goes on by itself.")
	CheckRelayUnsupported = relayChecks.add("relay-unsupported", onlyFailure,
		"A broker without relay topics, such as Kafka, leads relay partitions. It stores records and passes none on.",
		"Run Gracchus on the broker, or move the partitions.")
	CheckRelayNoReport = relayChecks.add("relay-no-report", onlyWarning,
		"A leader does not say what state its relay partitions have.",
		"Look again in a moment. If the problem stays, read the broker's log.")
)
