package zkproto

// This file has the records that several requests and responses share, and the record of a watch event.

// Stat describes a znode. Times are milliseconds since 1970.
type Stat struct {
	Czxid          int64 // transaction that created it
	Mzxid          int64 // transaction of the last change of its data
	Ctime          int64
	Mtime          int64
	Version        int32 // counts the changes of its data
	Cversion       int32 // counts the creations and deletions of children
	Aversion       int32 // counts the changes of its ACL
	EphemeralOwner int64 // session id, 0 if not ephemeral
	DataLength     int32
	NumChildren    int32
	Pzxid          int64 // transaction of the last creation or deletion of a child
}

func (s *Stat) fields() []any {
	return []any{
		&s.Czxid, &s.Mzxid, &s.Ctime, &s.Mtime, &s.Version, &s.Cversion, &s.Aversion,
		&s.EphemeralOwner, &s.DataLength, &s.NumChildren, &s.Pzxid,
	}
}

// ACL is one entry of an access control list: what the identity may do.
type ACL struct {
	Perms  int32
	Scheme string
	ID     string
}

// WorldACL returns the list that grants perms to everybody.
func WorldACL(perms int32) []ACL { return []ACL{{Perms: perms, Scheme: "world", ID: "anyone"}} }

// AppendACLs appends a vector of ACL entries, never null.
func AppendACLs(dst []byte, acls []ACL) []byte {
	dst = AppendInt(dst, int32(len(acls)))
	for _, a := range acls {
		dst = AppendInt(dst, a.Perms)
		dst = AppendString(dst, a.Scheme)
		dst = AppendString(dst, a.ID)
	}
	return dst
}

// ACLs reads a vector of ACL entries. It returns nil for null and for an empty vector.
func (d *Decoder) ACLs() []ACL {
	const minEntryBytes = 12 // Perms, and the lengths of two strings
	n := d.count(minEntryBytes)
	if n == 0 {
		return nil
	}
	out := make([]ACL, 0, n)
	for range n {
		out = append(out, ACL{Perms: d.Int(), Scheme: d.String(), ID: d.String()})
	}
	if d.r.Failed() {
		return nil
	}
	return out
}

// WatcherEvent is the event that a watch sends. It comes as a response whose request id (xid) is the special value XIDWatch.
type WatcherEvent struct {
	Type  EventType
	State KeeperState
	Path  string
}

func (e *WatcherEvent) fields() []any { return []any{(*int32)(&e.Type), (*int32)(&e.State), &e.Path} }

// ClientInfo is one identity of a connection, as the operation whoAmI returns it.
type ClientInfo struct {
	AuthScheme string
	User       string
}
