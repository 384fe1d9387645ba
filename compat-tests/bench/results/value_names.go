package results

// The names of the values that scenarios of several packages measure.
const (
	CPUSeconds         = "cpu s"
	CPUPerGB           = "cpu s/GB"
	CPUPerRecord       = "cpu µs/record"
	CPUPerBatch        = "cpu µs/batch"
	CPUPer100k         = "cpu s/100,000"
	CPUPerMinute       = "cpu ms/min"
	CPUToAccept        = "cpu s to accept them"
	CoreShare          = "cpu % of a core"
	CoresBusy          = "busy cores"
	Rate               = "MB/s"
	BatchesASecond     = "batches/s"
	WorkRate           = "MB/s of the work"
	P50                = "p50 ms"
	P99                = "p99 ms"
	P999               = "p99.9 ms"
	QuietP99           = "p99 ms when quiet"
	LeadersMoved       = "s until others lead"
	LeaderWorks        = "s until a new leader works"
	UntilReady         = "s until it is ready"
	Resident           = "resident MB"
	Peak               = "peak MB"
	Anonymous          = "resident without files MB"
	ResidentOfAll      = "resident of all MB" // the sum over several brokers
	PeakOfAll          = "peak of all MB"     // the sum over several brokers
	GrownPerConnection = "kB/connection"
)

const GB = 1e9
