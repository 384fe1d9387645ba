// Package tierstatus describes what the leader of a tiered partition reports about the uploads of its segments. Package tiering
// defines the words of uploads.
package tierstatus

// ConfigName is the report on a tiered topic. It has a [Partition] for each partition that the broker leads.
const ConfigName = "gracchus.remote.status"

// Partition is the report about one partition. Times are Unix times in ms.
type Partition struct {
	Partition int32 `json:"partition"`
	// Loading means that the leader has not yet read the list of remote segments. Uploaded and the
	// fields Remote* and Behind* are unknown then.
	Loading bool `json:"loading,omitempty"`

	Start      int64 `json:"start"`      // the log start offset
	LocalStart int64 `json:"localStart"` // the first offset on the leader's disk
	Uploaded   int64 `json:"copied"`     // the highest offset in the store, or −1
	End        int64 `json:"end"`        // the log end offset

	LocalBytes     int64 `json:"localBytes"`
	RemoteBytes    int64 `json:"remoteBytes"` // the size of the segments, before any compression for the store
	RemoteSegments int64 `json:"remoteSegments"`

	// The fields Behind* describe the segments that are rolled, but not uploaded yet.
	BehindBytes    int64 `json:"behindBytes"`
	BehindSegments int64 `json:"behindSegments"`
	BehindSinceMS  int64 `json:"behindSinceMs,omitempty"` // when the oldest of them was last written
	// Unstable means that the oldest of them cannot be uploaded yet, because it has an open transaction or unreplicated
	// records.
	Unstable bool `json:"unstable,omitempty"`

	Failures []Failure `json:"failures,omitempty"` // at most one for each operation
}

// Failure describes an operation that keeps failing.
type Failure struct {
	Operation string `json:"operation"`
	Cause     string `json:"cause"`
	Error     string `json:"error"`
	SinceMS   int64  `json:"sinceMs"`
}

// The values of Failure.Operation.
const (
	Load   = "load"   // reading the list of remote segments
	Upload = "copy"   // uploading a segment
	Read   = "read"   // reading records from the store
	Delete = "delete" // deleting segments in the store
	// Continue is what a leader without a local log does: it looks for the end of the remote
	// records, to continue from there. It serves no client meanwhile.
	Continue = "continue"
)

// The values of Failure.Cause.
const (
	Unavailable = "unavailable" // the store is slow or unreachable, or reports another error
	Denied      = "denied"      // the store refuses the credentials
	Missing     = "missing"     // an object is missing, or no segment has the offset
	Damaged     = "damaged"     // an object is damaged or incomplete, or cannot be decrypted
	Metadata    = "metadata"    // __remote_log_metadata cannot be read or written
	Disk        = "disk"        // the local log cannot be read
)
