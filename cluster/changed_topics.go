package cluster

import "reflect"

// ChangedTopics returns the names of the topics that are new, changed or gone since an earlier snapshot of the same
// view, in no order. It skips the shards that the two snapshots share.
func (s *Snapshot) ChangedTopics(earlier *Snapshot) (names []string) {
	for i, now := range s.topics {
		before := earlier.topics[i]
		if reflect.ValueOf(now).UnsafePointer() == reflect.ValueOf(before).UnsafePointer() {
			continue
		}
		for name, t := range now {
			if before[name] != t {
				names = append(names, name)
			}
		}
		for name := range before {
			if now[name] == nil {
				names = append(names, name)
			}
		}
	}
	return names
}
