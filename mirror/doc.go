// Package mirror lets topics follow another cluster, with the same bytes, offsets and topic ids. docs/design/mirror.md has the
// reasons.
//
// All state is in the logs and in the dynamic configuration (package mirrorconfig). Four kinds of work follow from it:
//
//   - The leader of a partition copies its records (package copier). It ends the copy at a switch (leader.go), or truncates its
//     log at a fork (truncation.go). In a drill, it only watches the lag (drill.go).
//   - The controller's broker creates topics, and gives them partitions, settings and leader epochs (topics.go). It also
//     copies ACLs (acls.go).
//   - The coordinator of a group copies its offsets (groups.go), and the settings of a queue (queues.go). It restores
//     them after a drill (group_restore.go).
//   - The controller's broker promotes a topic when all its leaders have ended their copy (promoter.go).
//
// A task does the second and the third in rounds (task.go). The promoter never waits for a source. A broker without mirrors
// runs none of this. It only looks now and then for what groups remember of deleted mirrors (group_sweep.go).
package mirror
