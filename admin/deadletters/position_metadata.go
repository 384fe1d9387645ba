package deadletters

import (
	"encoding/json"
	"maps"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The metadata of a position stores two things:
//
//   - The progress of runs with a filter. Such a run cannot advance the position, because the other letters must stay for later runs.
//   - The end offsets that the target partitions had before a transaction sent letters to them. After an interruption, the next run
//     uses these ends to find out what was sent.

// filteredRuns has the progress of runs with filters: for each condition, the offset below which its letters are handled.
type filteredRuns map[condition]int64

// haveHandled reports whether one of the runs has already dealt with this letter.
func (runs filteredRuns) haveHandled(r *kgo.Record) bool {
	for c, handledBelow := range runs {
		if r.Offset < handledBelow && c.matches(r) {
			return true
		}
	}
	return false
}

// maxFilterBytes limits the filters in the metadata, so that they and the ends fit into the default of offset.metadata.max.bytes.
const maxFilterBytes = 2500

// bytes estimates the size of the runs in the metadata.
func (runs filteredRuns) bytes() (n int) {
	for c := range runs {
		n += len(c.encode()) + len(`"":{"0":123456789},`) // the JSON around the name, with a typical offset
	}
	return n
}

// positionAfter returns the position to commit when this run has handled its letters below an offset.
func (p *partitionRun) positionAfter(handledBelow int64, targetEnds ends) (position, error) {
	offset := handledBelow
	runs := maps.Clone(p.earlierFilters)
	if p.condition != noFilter { // a filtered run stores its progress, and leaves the position where it was
		runs[p.condition] = max(runs[p.condition], handledBelow)
		offset = p.startOffset
	}
	if runs.bytes() > maxFilterBytes {
		return position{}, ErrTooManyFilters
	}
	// Later runs begin at offset, so forget the runs whose letters are all before it.
	maps.DeleteFunc(runs, func(c condition, progress int64) bool { return progress <= offset || c.ToOffset < offset })
	return position{topic: p.Topic, partition: p.Partition, offset: offset, metadata: encodeMetadata(targetEnds, runs)}, nil
}

// encodeMetadata returns the metadata of a position. It is JSON with offsets by topic and partition. A filtered run takes the same
// form, with its condition's name as the topic, and 0 as the partition. No topic can have such a name.
func encodeMetadata(targetEnds ends, runs filteredRuns) string {
	entries := map[string]map[int32]int64{}
	maps.Copy(entries, targetEnds)
	for c, handledBelow := range runs {
		entries[c.encode()] = map[int32]int64{0: handledBelow}
	}
	if len(entries) == 0 {
		return ""
	}
	text, _ := json.Marshal(entries) // maps of numbers cannot fail
	return string(text)
}

// decodeMetadata is the inverse of encodeMetadata. With an error, it still returns what it could read.
func decodeMetadata(text string) (targetEnds ends, runs filteredRuns, err error) {
	err = json.Unmarshal([]byte(text), &targetEnds)
	runs = filteredRuns{}
	for name, offsets := range targetEnds {
		if c, isCondition := parseCondition(name); isCondition { // the entry is a filtered run, and no target
			runs[c] = offsets[0]
			delete(targetEnds, name)
		}
	}
	return targetEnds, runs, err
}
