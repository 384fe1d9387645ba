package zkproto

// RequestHeader precedes the body of every request except connect.
type RequestHeader struct {
	XID int32 // chosen by the client; the response contains it, too
	Op  Op
}

func (h *RequestHeader) fields() []any { return []any{&h.XID, (*int32)(&h.Op)} }

// ReplyHeader precedes the body of every response except connect's. If Err is not 0 there is
// no body.
type ReplyHeader struct {
	XID  int32
	Zxid int64 // the last transaction that the server has applied
	Err  Error
}

func (h *ReplyHeader) fields() []any { return []any{&h.XID, &h.Zxid, (*int32)(&h.Err)} }

// ParseRequest splits a frame into header and body.
func ParseRequest(frame []byte) (h RequestHeader, body []byte, err error) {
	d := NewDecoder(frame)
	d.Record(&h)
	return h, d.Rest(), d.Err()
}

// ParseResponse splits a frame into header and body.
func ParseResponse(frame []byte) (h ReplyHeader, body []byte, err error) {
	d := NewDecoder(frame)
	d.Record(&h)
	return h, d.Rest(), d.Err()
}

// ConnectRequest is the first frame of a client. It has no header. Its last byte is optional (lastBool). SessionID 0 requests a new
// session. Otherwise Password must be the password of that session.
type ConnectRequest struct {
	ProtocolVersion int32 // always 0
	LastZxidSeen    int64 // a server that has not seen this transaction rejects the client
	TimeoutMS       int32
	SessionID       int64
	Password        []byte // 16 bytes
	ReadOnly        bool   // the client accepts a server without a quorum
	// HasReadOnly reports whether the read-only byte is present. Clients before 3.4 do not
	// send it, nor does go-zookeeper.
	HasReadOnly bool
}

func (r *ConnectRequest) fields() []any {
	return []any{&r.ProtocolVersion, &r.LastZxidSeen, &r.TimeoutMS, &r.SessionID, &r.Password, lastBool{&r.ReadOnly, &r.HasReadOnly}}
}

// ConnectResponse is the response to ConnectRequest. It has no header. If TimeoutMS and SessionID are
// 0, the session has expired or the password is wrong.
type ConnectResponse struct {
	ProtocolVersion int32
	TimeoutMS       int32 // as granted by the server
	SessionID       int64
	Password        []byte
	ReadOnly        bool // the server has no quorum
	HasReadOnly     bool // set if the client has sent the byte, too
}

func (r *ConnectResponse) fields() []any {
	return []any{&r.ProtocolVersion, &r.TimeoutMS, &r.SessionID, &r.Password, lastBool{&r.ReadOnly, &r.HasReadOnly}}
}
