// Package mirror lets topics follow another cluster, with the same bytes, offsets and topic ids. docs/design/mirror.md has the
// reasons.
//
// # Words
//
//   - The source is the other cluster, and "here" means this cluster.
//   - A mirror is a named definition of a source and of what is copied from it.
//   - A copy is a topic or partition that a mirror fills. Its original is the source's topic. A copy follows while it gets the
//     original's records, and refuses producers meanwhile.
//   - To promote a topic means that it stops following, and takes writes here. A switch promotes the topics of a mirror.
//   - A fenced topic refuses producers, because another cluster takes it over.
//   - The way back after a switch is a mirror in the opposite direction: the topics of the old source follow.
//   - A drill rehearses a switch: the topics take writes for a while, and then those writes are truncated.
//   - A fork is the offset from which a log differs from the source's. A topic is discarding while its logs are truncated there.
//   - A leader ends the copy of a partition when it stops copying, and aborts the open transactions. Meanwhile the topic is stopping.
//   - A lost tail is the last records of a copy, which this cluster may have lost, as in a power failure. They are copied again.
//   - A partition stops following if it is diverged or stale. A diverged one has a fork. A stale one is compacted, and has
//     missed tombstones or transaction markers.
//   - A round is one periodic comparison of the two clusters.
//   - A note is a broker setting in which a mirror records what has happened to it.
//   - A copied offset (group.Copy) is the offset that a group had at the source in the last round, or -1 if it had none. The
//     coordinator here stores it beside the group's own offset. The offsets of a queue are its start offsets.
//
// # Work
//
// All state is in the logs and in the dynamic configuration (package mirrorconfig). There are four kinds of work:
//
//   - The leader of a partition copies its records (package copier). It ends the copy at a switch (copy_ending.go), or truncates
//     its log at a fork (truncation.go). In a drill, it only watches the lag (drill.go).
//   - The controller's broker creates topics, and gives them partitions, settings and leader epochs (topics.go). It also
//     copies ACLs (acls.go).
//   - The coordinator of a group copies its offsets (groups.go), and the settings of a queue (queues.go). It restores
//     them after a drill (group_restore.go).
//   - The controller's broker promotes a topic when all its leaders have ended their copy (promoter.go).
//
// The work on topics, ACLs and groups runs in rounds (task.go). The promoter runs separately, and never waits for a
// source. A broker without mirrors only deletes the copied offsets that deleted mirrors have left (group_sweep.go).
package mirror
