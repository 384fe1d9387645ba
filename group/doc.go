// Package group is the group coordinator: it manages the members of groups, their assignments and
// their committed offsets. docs/design/groups.md describes its behaviour.
//
// A group (group.go) is a pure state machine with two parts that do not know each other:
//
//   - Its offsets (offset*.go) are the same for every kind of group.
//   - Its membership (membership.go) manages the members, and has one implementation for each protocol. A group that only stores
//     offsets has noMembership. When the first member joins, the group gets the membership of that member's protocol: the classic
//     one (classic*.go), the consumer protocol (consumer*.go), that of share groups (share*.go), or
//     that of streams groups (streams*.go).
//
// A group also stores the copied offsets and settings of a mirror (cop*.go). Package mirror defines its words. The copied offsets
// lie beside the group's "local" ones, and keep those from expiring until the mirror "releases" them. They stay during a drill, so
// that the local offsets can be restored afterwards. A group that has only copied offsets and settings is "hidden" from clients.
//
// The group asks its membership whether a client may commit, and whether a topic is subscribed. Each request or timer is one step of
// the state machine. A step returns writes to the log (write.go), and actions such as responses (action.go). [Coordinator] runs the
// groups on the runtime of package coordinator, and loader.go builds them from __consumer_offsets (record*.go). The "version" of a
// record's key says which kind of record it is.
//
// The membership of a classic group is stored in one record. The other kinds have records for each member, which a journal queues and
// writes in order (journal.go). A response waits until the records up to its "position" in the journal are durable. Work that is too
// long for a step runs in a goroutine (background.go). Consumer groups and streams groups move their members towards the target
// assignment by the same rules (reconciler*.go). In that generic code, T is the type of an item, M that of a member, and common()
// returns the fields that all members have.
//
// # Words
//
// Package coordinator defines steps, their effects fx, labels and dead state machines. A step lasts from Begin to End of the group's
// entry, and End carries out its effects. "The log" is the group's partition of __consumer_offsets.
//
//   - A classic group uses JoinGroup and SyncGroup, and one of its members computes the assignments.
//   - In a consumer group (KIP-848), the coordinator computes them. Such a group can still have classic members.
//   - A streams group (KIP-1071) runs an application of Kafka Streams. Each member is a thread of an instance, which is a process.
//   - A topology says which topics such an application reads and needs. It consists of subtopologies. A task is the work of a
//     subtopology on one partition of its inputs. The layout has the tasks and internal topics that follow from the cluster's topics.
//   - An item is what a member is assigned: a partition or a task. A chunk has the items of one topic or subtopology.
//   - A member's profile is what it has said about itself. Its target is the assignment that it should reach. Its progress is its
//     epoch, its present items, and those that it has yet to revoke.
//   - A pattern is a regular expression to which members subscribe. To resolve it is to find the topics that match.
//   - A job queue (package share) has an assignor of its own. A state is what the share coordinator stores for one partition of a
//     share group: its progress there. The group "lists" the partitions that may have a state, in one of its records.
//   - A job is a piece of the coordinator's work, such as a run of an assignor or a change of states. It is no record of a queue.
package group
