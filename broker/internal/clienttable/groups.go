package clienttable

import "hash/maphash"

// This file remembers what a connection has done with groups. The audit log uses that to tell an administrator from a consumer.

var groupSeed = maphash.MakeSeed()

// hashGroup never returns 0. A connection stores only this hash, because it must stay small.
func hashGroup(id string) uint32 { return max(uint32(maphash.String(groupSeed, id)), 1) }

// NoteGroupDescribed notes that the client has described a group.
func (c *Connection) NoteGroupDescribed() { c.hasDescribed = true }

// NoteCommit notes that the client has committed offsets for a group of which it is no member.
func (c *Connection) NoteCommit(group string) {
	c.committedTo = hashGroup(group)
	c.hasDescribed = false
}

// HasDescribedGroup reports whether the client has described a group since the last NoteCommit.
func (c *Connection) HasDescribedGroup() bool { return c.hasDescribed }

// HasCommittedTo reports whether the last NoteCommit was for this group.
func (c *Connection) HasCommittedTo(group string) bool { return c.committedTo == hashGroup(group) }
