package logdump

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// fileName is the name of a file of a log.
type fileName struct {
	base   int64  // −1 if the name has no offset
	suffix string // one of suffixes, or "" if the file does not belong to a log
	state  string // one of the constants below
}

// The states of a file. A broker appends them to the file's name.
const (
	inUse            = ""
	awaitingDeletion = ".deleted"
	beingCompacted   = ".cleaned" // the unfinished result of compaction
	awaitingSwap     = ".swap"    // the finished result, which is about to replace other files
)

// The suffixes of a segment's files, in the order in which they are examined.
var suffixes = []string{".log", ".index", ".timeindex", ".txnindex", ".snapshot"}

// String returns the name of a file that has an offset.
func (f fileName) String() string { return fmt.Sprintf("%020d%s%s", f.base, f.suffix, f.state) }

func parseName(name string) fileName {
	f := fileName{base: -1}
	for _, state := range []string{awaitingDeletion, beingCompacted, awaitingSwap} {
		if rest, found := strings.CutSuffix(name, state); found {
			name = rest
			f.state = state
		}
	}
	if suffix := filepath.Ext(name); slices.Contains(suffixes, suffix) {
		f.suffix = suffix
	}
	// The base offset has exactly 20 digits. Parsing it with 63 bits refuses a number that does not fit into an int64.
	digits := strings.TrimSuffix(name, f.suffix)
	if base, err := strconv.ParseUint(digits, 10, 63); err == nil && len(digits) == 20 {
		f.base = int64(base)
	}
	return f
}
