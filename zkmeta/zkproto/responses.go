package zkproto

// This file has the bodies of ZooKeeper's responses. The comments use ZooKeeper's names for the operations, such as create2.

// PathResponse is the response to create and sync.
type PathResponse struct {
	Path string
}

func (r *PathResponse) fields() []any { return []any{&r.Path} }

// Create2Response is the response to create2, createContainer and createTTL.
type Create2Response struct {
	Path string
	Stat Stat
}

func (r *Create2Response) fields() []any { return []any{&r.Path, &r.Stat} }

// StatResponse is the response to exists, setData and setACL.
type StatResponse struct {
	Stat Stat
}

func (r *StatResponse) fields() []any { return []any{&r.Stat} }

// GetDataResponse is the response to getData. Data is nil for a node without data.
type GetDataResponse struct {
	Data []byte
	Stat Stat
}

func (r *GetDataResponse) fields() []any { return []any{&r.Data, &r.Stat} }

// GetChildrenResponse is the response to getChildren. Children are names in no
// particular order.
type GetChildrenResponse struct {
	Children []string
}

func (r *GetChildrenResponse) fields() []any { return []any{&r.Children} }

// GetChildren2Response is the response to getChildren2.
type GetChildren2Response struct {
	Children []string
	Stat     Stat
}

func (r *GetChildren2Response) fields() []any { return []any{&r.Children, &r.Stat} }

// GetACLResponse is the response to getACL.
type GetACLResponse struct {
	ACL  []ACL
	Stat Stat
}

func (r *GetACLResponse) fields() []any { return []any{&r.ACL, &r.Stat} }

// GetEphemeralsResponse is the response to getEphemerals.
type GetEphemeralsResponse struct {
	Ephemerals []string
}

func (r *GetEphemeralsResponse) fields() []any { return []any{&r.Ephemerals} }

// GetAllChildrenNumberResponse is the response to getAllChildrenNumber. Total is the number of
// descendants.
type GetAllChildrenNumberResponse struct {
	Total int32
}

func (r *GetAllChildrenNumberResponse) fields() []any { return []any{&r.Total} }

// WhoAmIResponse is the response to whoAmI.
type WhoAmIResponse struct {
	ClientInfo []ClientInfo
}

func (r *WhoAmIResponse) fields() []any { return []any{codec{r.encode, r.decode}} }

func (r *WhoAmIResponse) encode(dst []byte) []byte {
	dst = AppendInt(dst, int32(len(r.ClientInfo)))
	for _, c := range r.ClientInfo {
		dst = AppendString(AppendString(dst, c.AuthScheme), c.User)
	}
	return dst
}

func (r *WhoAmIResponse) decode(d *Decoder) {
	r.ClientInfo = nil
	const minEntryBytes = 8 // the lengths of two strings
	for range d.count(minEntryBytes) {
		r.ClientInfo = append(r.ClientInfo, ClientInfo{AuthScheme: d.String(), User: d.String()})
	}
}

// ErrorResponse is the result of a failed operation in a multi. ZooKeeper also uses it, with Err 0, as the response to a successful
// addWatch.
type ErrorResponse struct {
	Err Error
}

func (r *ErrorResponse) fields() []any { return []any{(*int32)(&r.Err)} }

// NewResponse returns an empty body for the response to a request of type op, or nil if op is
// unknown. It returns Empty for responses without a body.
func NewResponse(op Op) Record {
	switch op {
	case OpCreate, OpSync:
		return &PathResponse{}
	case OpCreate2, OpCreateContainer, OpCreateTTL:
		return &Create2Response{}
	case OpExists, OpSetData, OpSetACL:
		return &StatResponse{}
	case OpGetData:
		return &GetDataResponse{}
	case OpGetACL:
		return &GetACLResponse{}
	case OpGetChildren:
		return &GetChildrenResponse{}
	case OpGetChildren2:
		return &GetChildren2Response{}
	case OpMulti, OpMultiRead:
		return &MultiResponse{}
	case OpGetEphemerals:
		return &GetEphemeralsResponse{}
	case OpGetAllChildrenNumber:
		return &GetAllChildrenNumberResponse{}
	case OpWhoAmI:
		return &WhoAmIResponse{}
	case OpAddWatch:
		return &ErrorResponse{}
	case OpSASL:
		return &SASLToken{}
	case OpDelete, OpCheck, OpPing, OpAuth, OpSetWatches, OpSetWatches2, OpCheckWatches, OpRemoveWatches, OpCloseSession:
		return &Empty{}
	}
	return nil
}
