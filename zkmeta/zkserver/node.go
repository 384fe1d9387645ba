package zkserver

import (
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// containerOwner is the owner of a container: a node that is deleted after its last child.
const containerOwner int64 = -1 << 63

// nodeState contains the fields of a node except its children. A multi keeps a shallow copy of it for a rollback. So a change
// must replace data and acl, and must not modify them in place.
type nodeState struct {
	czxid, mzxid, pzxid int64 // the transactions that created the node, last changed its data, and last changed its children
	ctime, mtime        int64 // milliseconds since 1970
	version, aversion   int32 // of the data and of the ACL
	// childrenCreated counts all children ever created. It is the number in the name of the next sequential child, and
	// part of the child version (see stat).
	childrenCreated int32
	owner           int64 // the session id of an ephemeral node, containerOwner, or 0 for a persistent node
	data            []byte
	acl             *[]zkproto.ACL // a pointer to save memory: internACL gives all nodes with the open ACL the same one
}

// node is one znode. The tree owns it.
type node struct {
	nodeState
	children []string // names, sorted
}

func (n *node) ephemeral() bool { return n.owner != 0 && n.owner != containerOwner }

// stat returns the Stat of the node. ZooKeeper's child version counts created and deleted
// children. Only the created ones are stored; the number of deleted ones is childrenCreated
// minus the current children. The sum of both is therefore 2*childrenCreated minus the current children.
func (n *node) stat() zkproto.Stat {
	s := zkproto.Stat{
		Czxid: n.czxid, Mzxid: n.mzxid, Pzxid: n.pzxid, Ctime: n.ctime, Mtime: n.mtime,
		Version: n.version, Aversion: n.aversion, Cversion: n.childrenCreated*2 - int32(len(n.children)),
		DataLength: int32(len(n.data)), NumChildren: int32(len(n.children)),
	}
	if n.ephemeral() {
		s.EphemeralOwner = n.owner
	}
	return s
}

func (n *node) addChild(name string) {
	at, _ := slices.BinarySearch(n.children, name)
	n.children = slices.Insert(n.children, at, name)
}

func (n *node) removeChild(name string) {
	at, _ := slices.BinarySearch(n.children, name)
	n.children = slices.Delete(n.children, at, at+1)
}

// nodeFormat is the first byte of a stored node.
const nodeFormat = 1

// encode returns the node's value in the store: the format byte, then the fields, the ACL
// and the data in ZooKeeper's encoding.
func (n *node) encode() []byte {
	const sizeWithoutData = 96 // an estimate, because the size of the ACL varies
	dst := make([]byte, 0, sizeWithoutData+len(n.data))
	dst = append(dst, nodeFormat)
	for _, v := range []int64{n.czxid, n.mzxid, n.pzxid, n.ctime, n.mtime, n.owner} {
		dst = zkproto.AppendLong(dst, v)
	}
	for _, v := range []int32{n.version, n.aversion, n.childrenCreated} {
		dst = zkproto.AppendInt(dst, v)
	}
	dst = zkproto.AppendACLs(dst, *n.acl)
	return zkproto.AppendBuffer(dst, n.data)
}

func decodeNode(value []byte) (*node, error) {
	if len(value) == 0 || value[0] != nodeFormat {
		return nil, fmt.Errorf("unknown format of a stored node")
	}
	d := zkproto.NewDecoder(value[1:])
	n := &node{}
	for _, p := range []*int64{&n.czxid, &n.mzxid, &n.pzxid, &n.ctime, &n.mtime, &n.owner} {
		*p = d.Long()
	}
	for _, p := range []*int32{&n.version, &n.aversion, &n.childrenCreated} {
		*p = d.Int()
	}
	n.acl = internACL(d.ACLs())
	n.data = slices.Clone(d.Buffer())
	if err := d.Err(); err != nil {
		return nil, err
	}
	if d.Len() > 0 {
		return nil, fmt.Errorf("%d bytes after the end of a stored node", d.Len())
	}
	return n, nil
}
