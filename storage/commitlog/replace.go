package commitlog

import (
	"errors"
	"math"
	"slices"
	"strings"
)

// Compaction replaces old segments in four steps (see Compaction.swap). A file's "state" is the extra suffix that it has meanwhile.
//
//  1. It writes the new segments as .cleaned files.
//  2. It renames them to .swap, from the last segment backward.
//  3. It marks the old segments as .deleted.
//  4. It removes the suffix .swap, first from the .log files and then from the indexes.
//
// A crash can leave files of two replacements: the .swap files of one, and the .cleaned files of the next, at higher offsets.

// finishReplacement cleans up after a crash, when a log is loaded. It removes the .deleted files. A replacement that still has
// .cleaned files has not completed step 2, and is undone. Any other replacement is finished. The result is the
// files that the directory has afterwards.
//
// Another crash can interrupt this clean-up, so removeFiles makes its removals durable before it returns nil.
func (d *logDir) finishReplacement(files []diskFile) ([]diskFile, error) {
	var kept, swaps, cleaned []diskFile
	var deletedErr error // from the removal of the .deleted files
	firstCleaned := int64(math.MaxInt64)
	for _, f := range files {
		switch f.state {
		case deletedSuffix:
			removeErr := d.removeFile(f, "left over")
			deletedErr = errors.Join(deletedErr, removeErr)
		case cleanedSuffix:
			firstCleaned = min(firstCleaned, f.base)
			cleaned = append(cleaned, f)
		case swapSuffix:
			swaps = append(swaps, f)
		default:
			kept = append(kept, f)
		}
	}
	// After a kill or a failed start, the listed names may not be durable yet. The steps below rely on them. For example, a power
	// loss must not turn a .swap file back into a .cleaned file after the old segments have been removed.
	if len(swaps) > 0 || len(cleaned) > 0 {
		if syncErr := d.fs.SyncDir(d.join("")); syncErr != nil {
			return nil, errors.Join(deletedErr, syncErr)
		}
	}
	complete, incomplete := classifySwaps(swaps, firstCleaned)
	// Only the .cleaned files show that a replacement is incomplete, so they must stay until its .swap files are gone.
	incompleteErr := d.removeFiles(incomplete, "left over")
	if err := errors.Join(deletedErr, incompleteErr); err != nil {
		return nil, err
	}
	if err := d.removeFiles(cleaned, "left over"); err != nil {
		return nil, err
	}
	if len(complete) == 0 {
		return kept, nil
	}
	return d.installSwaps(complete, kept)
}

// classifySwaps tells which .swap files belong to a replacement that has completed step 2. That step renames the last file first. So a
// .swap file at or above the first .cleaned file is incomplete. One below it is complete: the .cleaned files are then those of the next
// replacement.
func classifySwaps(swaps []diskFile, firstCleaned int64) (complete, incomplete []diskFile) {
	for _, f := range swaps {
		if f.base >= firstCleaned {
			incomplete = append(incomplete, f)
		} else {
			complete = append(complete, f)
		}
	}
	return complete, incomplete
}

// installSwaps does steps 3 and 4 for the complete .swap files. kept has the directory's other files. The result is the files that the
// directory has afterwards.
func (d *logDir) installSwaps(complete, kept []diskFile) ([]diskFile, error) {
	isReplaced, err := d.replacedBy(complete)
	if err != nil {
		return nil, err
	}
	var replacedFiles []diskFile
	for _, f := range kept {
		if isReplaced(f) {
			replacedFiles = append(replacedFiles, f)
		}
	}
	if err := d.removeFiles(replacedFiles, "replaced by compaction"); err != nil {
		return nil, err
	}
	kept = slices.DeleteFunc(kept, isReplaced)
	// The .log files go first, and each rename is durable before the next. Otherwise a power loss could leave a new file with its final
	// name beside a .log.swap file. The next start would take that new file for an old one, and remove it.
	for _, swap := range logFilesFirst(complete) {
		renamed := swap
		renamed.state = ""
		if err := d.fs.Rename(d.join(swap.name()), d.join(renamed.name())); err != nil {
			return nil, err
		}
		if err := d.fs.SyncDir(d.join("")); err != nil {
			return nil, err
		}
		kept = slices.DeleteFunc(kept, func(f diskFile) bool { return f == renamed }) // the rename may have overwritten a file
		kept = append(kept, renamed)
	}
	slices.SortFunc(kept, func(a, b diskFile) int { return strings.Compare(a.name(), b.name()) })
	return kept, nil
}

// logFilesFirst returns the .log files, followed by the other files.
func logFilesFirst(files []diskFile) []diskFile {
	var logs, others []diskFile
	for _, f := range files {
		if f.suffix == logSuffix {
			logs = append(logs, f)
		} else {
			others = append(others, f)
		}
	}
	return append(logs, others...)
}

// replacedBy returns a function that reports whether a file belongs to the segments that the
// .swap segments replace. These are the segments whose base offset lies within the offsets that the .swap segments span.
func (d *logDir) replacedBy(swaps []diskFile) (func(diskFile) bool, error) {
	low, high := int64(math.MaxInt64), int64(math.MinInt64)
	for _, f := range swaps {
		if f.suffix != logSuffix {
			continue
		}
		next, err := d.nextOffsetIn(f)
		if err != nil {
			return nil, err
		}
		low = min(low, f.base)
		high = max(high, next)
	}
	return func(f diskFile) bool { return f.base >= low && f.base < high }, nil
}

// removeFiles removes files durably.
func (d *logDir) removeFiles(files []diskFile, why string) error {
	if len(files) == 0 {
		return nil
	}
	for _, f := range files {
		if err := d.removeFile(f, why); err != nil {
			return err
		}
	}
	return d.fs.SyncDir(d.join(""))
}

func (d *logDir) removeFile(f diskFile, why string) error {
	d.status.logger().Debug("removing a file", "file", d.join(f.name()), "why", why)
	d.changed = true
	return d.fs.Remove(d.join(f.name()))
}

// nextOffsetIn reads all batch headers of a file and returns the offset after the last one.
func (d *logDir) nextOffsetIn(f diskFile) (next int64, err error) {
	next = f.base
	c := newCachedFile(d, f.base, f.suffix+f.state)
	defer c.discard()
	size, err := c.size()
	if err != nil {
		return 0, err
	}
	err = c.eachHeader(0, size, func(h header) { next = h.nextOffset() })
	return next, err
}
