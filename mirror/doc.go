// Package mirror lets topics follow another cluster, with the same bytes, offsets and topic ids. docs/design/mirror.md has the
// reasons.
//
// The package uses these terms:
//
//   - The source is the other cluster, and "here" means this cluster.
//   - A mirror is a named definition of a source and of what is copied from it.
//   - The original of a topic here is the source's topic that it copies.
//   - A switch promotes topics: they stop following the source, and take writes here.
//   - A drill rehearses a switch: the topics take writes for a while, and then those writes are truncated.
//   - A fork is the offset from which a log differs from the source's.
//   - A queue is a share group.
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
// The work on topics, ACLs and groups runs in periodic rounds (task.go). The promoter runs separately, and never waits for a
// source. A broker without mirrors only deletes the copied offsets that deleted mirrors have left (group_sweep.go).
package mirror
