package session

import "github.com/gracchus-mq/gracchus/zkmeta/zkproto"

// AnyVersion in Set and Delete accepts any version of the node.
const AnyVersion = zkproto.AnyVersion

// Mode selects whether a created node is persistent or ephemeral, and whether ZooKeeper
// appends a sequence number to its name.
type Mode = zkproto.CreateMode

// The modes that a broker uses.
const (
	Persistent           = zkproto.ModePersistent
	Ephemeral            = zkproto.ModeEphemeral
	PersistentSequential = zkproto.ModePersistentSequential
)

// Op is one request to ZooKeeper. The functions below create it, and Client.Do sends it.
// Paths are relative to the chroot. ZooKeeper distinguishes nil data from empty data. Do
// not change the data before Do has returned. After that, the Op may be used again.
type Op struct {
	kind     zkproto.Op
	path     string
	data     []byte
	version  int32
	mode     Mode
	acl      []ACL
	watch    *Watch
	multi    []Op
	noChroot bool // path is not relative to the chroot
}

// Get reads a node's data. The watch w may be nil. The watch is set only if the node exists,
// and fires when the data changes or the node is deleted.
func Get(path string, w *Watch) Op { return Op{kind: zkproto.OpGetData, path: path, watch: w} }

// Children lists a node's children in no particular order. The watch w may be nil. The watch
// is set only if the node exists, and fires when a child is created or deleted, or the node
// itself is deleted.
func Children(path string, w *Watch) Op {
	return Op{kind: zkproto.OpGetChildren2, path: path, watch: w}
}

// watchChildren sets a watch like Children does, but does not read the list of children. It uses a
// persistent watch, which the server keeps until the connection ends. The client still calls w only
// once, as for all other watches.
func watchChildren(path string, w *Watch) Op {
	return Op{kind: zkproto.OpAddWatch, path: path, watch: w}
}

// Exists reads a node's Stat. The watch w may be nil. The watch is set whether or not the node
// exists, and fires when the node is created or deleted, or its data changes.
func Exists(path string, w *Watch) Op { return Op{kind: zkproto.OpExists, path: path, watch: w} }

// GetACL reads a node's ACL.
func GetACL(path string) Op { return Op{kind: zkproto.OpGetACL, path: path} }

// SetACL replaces a node's ACL.
func SetACL(path string, acl []ACL) Op { return Op{kind: zkproto.OpSetACL, path: path, acl: acl} }

// Create creates a node with the ACL that Config.ACL returns.
func Create(path string, data []byte, mode Mode) Op {
	return Op{kind: zkproto.OpCreate, path: path, data: data, mode: mode}
}

// Set replaces a node's data. It fails if the node has another version.
func Set(path string, data []byte, version int32) Op {
	return Op{kind: zkproto.OpSetData, path: path, data: data, version: version}
}

// Delete deletes a node without children. It fails if the node has another version.
func Delete(path string, version int32) Op {
	return Op{kind: zkproto.OpDelete, path: path, version: version}
}

// Check fails if the node has another version. It is used inside a Multi.
func Check(path string, version int32) Op {
	return Op{kind: zkproto.OpCheck, path: path, version: version}
}

// Multi does all of ops (Create, Set, Delete, Check) or none of them.
func Multi(ops ...Op) Op { return Op{kind: zkproto.OpMulti, multi: ops} }

// Sync makes the connected server catch up with the leader. Reads after it see everything
// that was written before it.
func Sync(path string) Op { return Op{kind: zkproto.OpSync, path: path} }

// Result is the result of one Op.
type Result struct {
	// Err is nil or an *OpError. For a failed Multi, it is the error of the operation that
	// failed.
	Err error
	// Path is the path of a created node, including the sequence number.
	Path string
	// Data is the data that Get read. The caller owns it. It is nil for a node without
	// data.
	Data []byte
	// ACL is set by GetACL.
	ACL []ACL
	// Stat is set by Get, GetACL, Children, Exists and Set. Create does not set it; the version of
	// a created node is 0.
	Stat Stat
	// Children are the names (not paths) that Children read.
	Children []string
	// Multi contains one result per operation of a Multi. If the Multi failed, the
	// operation that failed has its own error, and all others have ErrRolledBack.
	Multi []Result
	// Resent means that the connection was lost and the request was sent again. The result may then belong to the second
	// attempt, while the first one has succeeded. For example, a Create then fails because its own node exists.
	Resent bool
}
