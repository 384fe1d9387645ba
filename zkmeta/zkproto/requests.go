package zkproto

// This file has the bodies of ZooKeeper's requests. The comments use ZooKeeper's names for the operations, such as create2.
//
// In the method fields, enumerations are converted to *int32, and a path that must not be null to *requiredPath, because the
// pointer's type chooses the format.

// CreateRequest is the body of create, create2 and createContainer.
type CreateRequest struct {
	Path string
	Data []byte // nil is null
	ACL  []ACL
	Mode CreateMode
}

func (r *CreateRequest) fields() []any {
	return []any{(*requiredPath)(&r.Path), &r.Data, &r.ACL, (*int32)(&r.Mode)}
}

// CreateTTLRequest is the body of createTTL.
type CreateTTLRequest struct {
	CreateRequest
	TTL int64 // milliseconds
}

func (r *CreateTTLRequest) fields() []any { return []any{&r.CreateRequest, &r.TTL} }

// DeleteRequest is the body of delete.
type DeleteRequest struct {
	Path    string
	Version int32 // AnyVersion, or the version that the node must have
}

func (r *DeleteRequest) fields() []any { return []any{(*requiredPath)(&r.Path), &r.Version} }

// CheckVersionRequest is the body of check.
type CheckVersionRequest = DeleteRequest

// PathWatchRequest is the body of exists, getData, getChildren and
// getChildren2.
type PathWatchRequest struct {
	Path  string
	Watch bool
}

func (r *PathWatchRequest) fields() []any { return []any{(*requiredPath)(&r.Path), &r.Watch} }

// SetDataRequest is the body of setData.
type SetDataRequest struct {
	Path    string
	Data    []byte // nil is null
	Version int32
}

func (r *SetDataRequest) fields() []any { return []any{(*requiredPath)(&r.Path), &r.Data, &r.Version} }

// PathRequest is the body of getACL, sync, getAllChildrenNumber and
// getEphemerals (where the path is a prefix).
type PathRequest struct {
	Path string
}

func (r *PathRequest) fields() []any { return []any{&r.Path} }

// SetACLRequest is the body of setACL. Version is the version of the ACL.
type SetACLRequest struct {
	Path    string
	ACL     []ACL
	Version int32
}

func (r *SetACLRequest) fields() []any { return []any{(*requiredPath)(&r.Path), &r.ACL, &r.Version} }

// AuthRequest is the body of auth. Its header has the special request id (xid) XIDAuth.
type AuthRequest struct {
	Type   int32 // always 0
	Scheme string
	Auth   []byte
}

func (r *AuthRequest) fields() []any { return []any{&r.Type, &r.Scheme, &r.Auth} }

// SASLToken is the body of sasl, and of its response: the next token of the authentication.
type SASLToken struct {
	Token []byte // nil is null
}

func (r *SASLToken) fields() []any { return []any{&r.Token} }

// SetWatchesRequest sets a client's one-shot watches again on a new connection. RelativeZxid is the last transaction that the client
// has seen. A watch fires at once if its node has changed after that. The lists have the watched paths.
type SetWatchesRequest struct {
	RelativeZxid int64
	Data         []string // set by getData, and by exists on an existing node
	Exist        []string // set by exists on a missing node
	Child        []string // set by getChildren
}

func (r *SetWatchesRequest) fields() []any {
	return []any{&r.RelativeZxid, &r.Data, &r.Exist, &r.Child}
}

// SetWatches2Request extends setWatches by the persistent watches of addWatch.
type SetWatches2Request struct {
	SetWatchesRequest
	Persistent          []string
	PersistentRecursive []string
}

func (r *SetWatches2Request) fields() []any {
	return []any{&r.SetWatchesRequest, &r.Persistent, &r.PersistentRecursive}
}

// AddWatchRequest is the body of addWatch.
type AddWatchRequest struct {
	Path string
	Mode AddWatchMode
}

func (r *AddWatchRequest) fields() []any { return []any{(*requiredPath)(&r.Path), (*int32)(&r.Mode)} }

// WatchesRequest is the body of checkWatches and removeWatches.
type WatchesRequest struct {
	Path string
	Type WatcherType
}

func (r *WatchesRequest) fields() []any { return []any{(*requiredPath)(&r.Path), (*int32)(&r.Type)} }

// Empty is the body of ping, whoAmI and closeSession, and of responses without content.
type Empty struct{}

func (*Empty) fields() []any { return nil }

// NewRequest returns an empty body for a request of type op. It returns nil if clients
// cannot send that type, and for reconfig, which this package does not support.
func NewRequest(op Op) Record {
	switch op {
	case OpCreate, OpCreate2, OpCreateContainer:
		return &CreateRequest{}
	case OpCreateTTL:
		return &CreateTTLRequest{}
	case OpDelete, OpDeleteContainer, OpCheck:
		return &DeleteRequest{}
	case OpExists, OpGetData, OpGetChildren, OpGetChildren2:
		return &PathWatchRequest{}
	case OpSetData:
		return &SetDataRequest{}
	case OpGetACL, OpSync, OpGetAllChildrenNumber, OpGetEphemerals:
		return &PathRequest{}
	case OpSetACL:
		return &SetACLRequest{}
	case OpMulti, OpMultiRead:
		return &MultiRequest{}
	case OpAuth:
		return &AuthRequest{}
	case OpSASL:
		return &SASLToken{}
	case OpSetWatches:
		return &SetWatchesRequest{}
	case OpSetWatches2:
		return &SetWatches2Request{}
	case OpAddWatch:
		return &AddWatchRequest{}
	case OpCheckWatches, OpRemoveWatches:
		return &WatchesRequest{}
	case OpPing, OpWhoAmI, OpCloseSession:
		return &Empty{}
	}
	return nil
}
