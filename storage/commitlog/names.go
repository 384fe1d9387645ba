package commitlog

import (
	"strconv"
	"strings"
)

// Kafka's file names have 20 digits of base offset and one of these suffixes.
const (
	logSuffix      = ".log"
	indexSuffix    = ".index"
	timeSuffix     = ".timeindex"
	txnSuffix      = ".txnindex"
	snapshotSuffix = ".snapshot"

	// One of these may follow the suffix, as in 00000000000000000042.log.deleted.
	deletedSuffix = ".deleted" // will be removed after file.delete.delay.ms
	cleanedSuffix = ".cleaned" // compaction's unfinished output
	swapSuffix    = ".swap"    // compaction's finished output, about to replace segments

	// These are whole file names.
	epochsFile     = "leader-epoch-checkpoint"
	metadataFile   = "partition.metadata"
	holesFile      = "gracchus-holes"
	damageFile     = "gracchus-damage.json"
	tieredFile     = "gracchus-tiered"
	unknownEndFile = "gracchus-end-unknown"
)

func fileName(base int64, suffix string) string {
	const zeros = "00000000000000000000"
	digits := strconv.FormatInt(base, 10)
	return zeros[len(digits):] + digits + suffix
}

// IsLogFile reports whether a file in a partition's directory belongs to the log, judging by
// its name.
func IsLogFile(name string) bool {
	name = strings.TrimSuffix(name, ".tmp") // the temporary file that is written to replace a file counts too
	switch name {
	case epochsFile, metadataFile, damageFile, holesFile, tieredFile, unknownEndFile:
		return true
	}
	_, ok := parseFileName(name)
	return ok
}

// diskFile is the parsed name of a segment's file or a producer snapshot.
type diskFile struct {
	base   int64
	suffix string // ".log", …
	state  string // "", ".deleted", ".cleaned" or ".swap"
}

func (f diskFile) name() string { return fileName(f.base, f.suffix) + f.state }

func parseFileName(name string) (f diskFile, ok bool) {
	for _, state := range []string{deletedSuffix, cleanedSuffix, swapSuffix} {
		if rest, found := strings.CutSuffix(name, state); found {
			name = rest
			f.state = state
			break
		}
	}
	digits, suffix, _ := strings.Cut(name, ".")
	f.suffix = "." + suffix
	switch f.suffix {
	case logSuffix, indexSuffix, timeSuffix, txnSuffix, snapshotSuffix:
	default:
		return diskFile{}, false
	}
	base, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || len(digits) != 20 || base < 0 {
		return diskFile{}, false
	}
	f.base = base
	return f, true
}
