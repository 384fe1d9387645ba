package sharestatus

import "slices"

// GroupName is the report of a group's coordinator. Its value is a [Group]. Only brokers may ask for it.
const GroupName = "gracchus.share.group"

// Group is what the leaders of partitions need to know of a share group. It is empty if there is no such group.
type Group struct {
	Members MemberIDs `json:"members"`
	// Left has the members that have most recently left the group by themselves, and were not removed by the coordinator. Such a
	// member may still be working on a record, so leaders do not end its session while it is connected. Members are added only
	// while the group has gracchus.lock=session, with which a record stays locked as long as the member's session lasts.
	Left MemberIDs `json:"left"`
	// Topics has the ids of the topics for which the group has delivery states at the share coordinator.
	Topics [][16]byte `json:"topics"`
}

// MemberIDs is a list of the ids of members. They are byte slices, because an id need not be UTF-8.
type MemberIDs [][]byte

// Has reports whether the list has a member.
func (ids MemberIDs) Has(member string) bool {
	return slices.ContainsFunc(ids, func(id []byte) bool { return string(id) == member })
}
