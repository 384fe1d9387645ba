// Package report is the home of the reports that Gracchus adds to DescribeConfigs. It asks brokers for them. Its sub-packages have
// their names and values, by subject. None of these is a promised API, but brokers and programs of different releases exchange the
// reports. So the names and the JSON must stay.
//
// A report is a read-only setting of a broker, a topic or a group. Its value is JSON, except for the version. A broker returns it
// only to a request that names it, so tools that copy all settings do not see it. Any broker, also Kafka, leaves out the names that
// it does not know. A report that is large or expensive needs a request that asks for nothing else, so that one request cannot
// multiply the work. That request must have version 4 or later, because earlier versions limit a value to 32 KiB.
// protocol.AppendResponse writes the longer values.
//
// A command is a report that changes state: the broker acts, and the value is the outcome.
//
// Some values have a field Denied, which says that the sender lacks a right. An authorization error would be ambiguous, because
// brokers that do not know the report give it too.
//
// These are all reports, with the packages of their values. A star marks a command, or a report whose query can make it one.
// Package broker/api serves them, and docs/reference/rights.md has their rights.
//
//	Of a broker:
//	gracchus.version                     report         its release
//	gracchus.report.…                    report         its problems and its history; see Query
//	gracchus.report.clients.…            clientstatus   the applications that use it
//	gracchus.restore.problems            diagnose       what waits for the operator after a restore; also of a topic
//	gracchus.faults                      fault          the faults that a test has ordered
//	gracchus.access.client               accessstatus   who the sender is
//	gracchus.access.policy               accessstatus   the settings of the authorizer
//	gracchus.access.broker               accessstatus   who the broker is at other brokers
//	gracchus.deletions                   replicastatus  the topics that are being deleted
//	gracchus.deletions.without.… *       replicastatus  lets those deletions go on without a broker
//	gracchus.losses.… *                  diagnose       lost records; acknowledges them
//	gracchus.damage.… *                  replicastatus  damaged files; checks a topic, or gives up damaged records
//	gracchus.mirror.status               mirrorstatus   all that it knows about mirrors; also of a topic
//	gracchus.mirror.status.probe.…       mirrorstatus   whether it reaches a source
//	gracchus.mirror.status.acls.…        mirrorstatus   what copying the source's ACLs would change
//	gracchus.mirror.status.forks.…       mirrorstatus   the logs that have diverged from the source
//	gracchus.mirror.status.candidates.…  mirrorstatus   the topics that can become copies
//	gracchus.mirror.status.refresh.… *   mirrorstatus   runs a round of the mirror now
//	gracchus.mirror.status.restore.… *   mirrorstatus   sets the offsets of groups back after a drill
//	gracchus.mirror.status.leftovers *   mirrorstatus   deletes the states of queues in deleted topics
//
//	Of a topic, for the partitions that the broker leads:
//	gracchus.relay.status                relaystatus    the pending records of a relay topic
//	gracchus.remote.status               tierstatus     the local and remote records of a tiered topic
//	gracchus.gaps                        replicastatus  the gaps in the offsets
//	gracchus.log.start                   replicastatus  the deleted records, and the fetches that have missed them
//	gracchus.records.end                 replicastatus  the offset after the last record
//
//	Of a share group:
//	gracchus.share.status                sharestatus    the numbers of its unfinished records
//	gracchus.share.jobs.…                sharestatus    the list of those records
//	gracchus.share.group                 sharestatus    its members and topics
//	gracchus.share.claim.… *             sharestatus    gives a member no records for a few seconds
package report

// The names of the reports that have no sub-package.
const (
	VersionName = "gracchus.version"
	RestoreName = "gracchus.restore.problems" // for a broker a list of diagnose.Problem, and for a topic a diagnose.RestoredTopic
)
