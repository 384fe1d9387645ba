package share

import (
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// A group can read a dead letter topic, and so make a dead letter from a dead letter. Each such step is a "hop". This file keeps hops
// from forming a loop.
//
// Only a dead letter that is made by a hop gets a path header. If a record goes from the topic jobs to dead1 and then to dead2, the
// dead letter in dead1 has no path, and the one in dead2 has "dead1,dead2". A path ends with the topic that its dead letter is in.

// maxPathBytes is the size limit for a path header. A broker writes at most maxHops+1 topic names into a path: two for the first hop,
// and one for each further hop. The limit has room for one more. Each name has at most 249 bytes and a comma.
const maxPathBytes = (maxHops + 2) * 250

// pathOf returns the path of a record that is in currentTopic. That is its path header, if the header ends with currentTopic.
//
// Otherwise the path starts afresh, and has only currentTopic. The record then has no path header, or a client has copied it from
// another topic together with its headers, for example to try it again.
func pathOf(r *record.Record, currentTopic string) string {
	var header []byte
	for h := range r.Headers() {
		if string(h.Key) == sharestatus.HeaderPath && len(h.Value) <= maxPathBytes {
			header = h.Value
		}
	}
	if path := string(header); strings.HasSuffix(path, ","+currentTopic) {
		return path
	}
	return currentTopic
}

// path returns the path header for a dead letter that is made by a hop. l.recordPath is the result of pathOf for the failed record,
// and o.target is the dead letter topic.
func (l *deadLetter) path(o origin) string { return l.recordPath + "," + o.target }

// loops reports whether the dead letter has made too many hops, or would go to a topic in which its record is or has been before.
func (l *deadLetter) loops(o origin) bool {
	passedTopics := strings.Split(l.recordPath, ",")
	return l.hops > maxHops || o.target == o.source.Topic || slices.Contains(passedTopics, o.target)
}
