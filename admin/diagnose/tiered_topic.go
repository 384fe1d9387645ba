package diagnose

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
)

// Retention has the retention limits of a partition. A negative value means no limit, and so does a huge one.
type Retention struct {
	MS    int64 `json:"ms"`
	Bytes int64 `json:"bytes"`
}

// String returns a text such as "7 days" or "1 h or 5 GB per partition".
func (r Retention) String() string {
	var limits []string
	if r.limitsTime() {
		limits = append(limits, text.Duration(time.Duration(r.MS)*time.Millisecond, " "))
	}
	if r.limitsSize() {
		limits = append(limits, text.Bytes(r.Bytes, text.ThreeDigits)+" per partition")
	}
	return cmp.Or(strings.Join(limits, " or "), "unlimited")
}

func (r Retention) limitsTime() bool {
	const longestDurationMS = math.MaxInt64 / int64(time.Millisecond) // 292 years; a time.Duration cannot hold more
	return r.MS >= 0 && r.MS < longestDurationMS
}

func (r Retention) limitsSize() bool { return r.Bytes >= 0 && r.Bytes < math.MaxInt64 }

// TierRetention says how long a tiered topic keeps records: on the brokers' disks (Local), and in total.
type TierRetention struct {
	Local Retention `json:"localRetention"`
	Total Retention `json:"totalRetention"`
}

// TieredTopic is a topic with remote.storage.enable=true.
type TieredTopic struct {
	Name string
	TierRetention
	Partitions []TieredPartition // sorted
}

// The values of TieredPartition.State. They follow from the report (a tierstatus.Partition) that a Gracchus leader gives about
// its uploads.
const (
	TierOK          = "ok"
	TierBehind      = "behind"       // a rolled segment has waited long for its upload
	TierFailing     = "failing"      // the leader reports failures
	TierLoading     = "loading"      // the leader reads the list of remote segments
	TierOffsetsOnly = "offsets-only" // the leader gives only offsets and no report, as Kafka does
	TierUnknown     = "unknown"      // there is no leader, or it does not respond
)

// leastBehind is how long a segment must have waited for its upload before the partition gets the state TierBehind.
const leastBehind = 10 * time.Minute

// TieredPartition is a partition of a tiered topic. Its offsets and sizes, such as End and RemoteBytes, are fields of the embedded
// report. Those that the leader has not given are [Unknown], which is −1.
type TieredPartition struct {
	tierstatus.Partition
	Leader   int32 // negative if there is none
	Replicas []int32
	State    string
	Err      error // the reason for TierUnknown
}

// NewTieredPartition returns a partition whose figures are all unknown.
func NewTieredPartition(id, leader int32, replicas []int32) TieredPartition {
	p := TieredPartition{Leader: leader, Replicas: replicas, State: TierUnknown}
	p.Partition = tierstatus.Partition{Partition: id, Start: Unknown, LocalStart: Unknown, End: Unknown, LocalBytes: Unknown}
	p.clearRemote()
	return p
}

func (p *TieredPartition) clearRemote() {
	p.Uploaded = Unknown
	p.RemoteBytes = Unknown
	p.RemoteSegments = Unknown
	p.BehindBytes = Unknown
	p.BehindSegments = Unknown
	p.BehindSinceMS = 0
}

// ID returns the number of the partition.
func (p *TieredPartition) ID() int32 { return p.Partition.Partition }

// SetReport takes the figures and the state from the leader's report.
func (p *TieredPartition) SetReport(r tierstatus.Partition, now time.Time) {
	p.Partition = r
	p.Err = nil
	if r.Loading {
		p.clearRemote()
	}
	switch {
	case len(r.Failures) > 0:
		p.State = TierFailing
	case r.Loading:
		p.State = TierLoading
	case p.waited(now) >= leastBehind:
		p.State = TierBehind
	default:
		p.State = TierOK
	}
}

// waited returns how long the oldest rolled segment has waited for its upload.
func (p *TieredPartition) waited(now time.Time) time.Duration {
	if p.BehindSegments <= 0 || p.BehindSinceMS <= 0 {
		return 0
	}
	return now.Sub(time.UnixMilli(p.BehindSinceMS))
}

// LogBytes estimates the size of the whole log, or returns [Unknown]. It adds to the remote bytes only the part of the local bytes
// that is not uploaded yet, so that records in both tiers count once. It assumes that all local records have the same size.
func (p *TieredPartition) LogBytes() int64 {
	if p.RemoteBytes < 0 {
		return p.RemoteBytes
	}
	localRecords := p.End - p.LocalStart
	if localRecords <= 0 {
		return p.RemoteBytes
	}
	firstLocalOnly := p.Uploaded + 1 // Uploaded is the highest offset in the remote store
	localOnlyRecords := min(max(p.End-firstLocalOnly, 0), localRecords)
	return p.RemoteBytes + int64(float64(p.LocalBytes)*float64(localOnlyRecords)/float64(localRecords))
}

// TierTotal has the sums of tiered partitions in bytes. A sum is [Unknown] if no partition has a value.
type TierTotal struct {
	Local, Remote int64
	Behind        int64 // the size of the rolled segments that are not uploaded yet
	Uncounted     int   // how many partitions are not in the sums, because their remote size is unknown
}

// SumTiers adds up the partitions of topics.
func SumTiers(topics ...TieredTopic) TierTotal {
	sum := TierTotal{Local: Unknown, Remote: Unknown, Behind: Unknown}
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.RemoteBytes < 0 {
				sum.Uncounted++
				continue
			}
			sum.Local = AddKnown(sum.Local, p.LocalBytes)
			sum.Remote = AddKnown(sum.Remote, p.RemoteBytes)
			sum.Behind = AddKnown(sum.Behind, p.BehindBytes)
		}
	}
	return sum
}

// partitionNamer returns a function that formats the name of a partition. A Problem shows only the first few of its partitions, so
// most names are never formatted.
func (t *TieredTopic) partitionNamer(p TieredPartition) func() string {
	return func() string { return fmt.Sprintf("%s-%d", t.Name, p.ID()) }
}
