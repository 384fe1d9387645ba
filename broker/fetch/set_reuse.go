package fetch

import "slices"

// A consumer without a session names mostly the same partitions in each fetch. Building their partitionSet is costly, so the next
// fetch on the connection adapts the previous one.

// reusable reports whether a set can serve another fetch. It can if each of its partitions was read without an error (an error clears
// e.partition), and none waits for a download from tiered storage.
func (s *partitionSet) reusable() bool {
	for i := range s.entries {
		if e := &s.entries[i]; e.used() && e.partition == nil {
			return false
		}
	}
	return !s.needsDownload()
}

// renew replaces the partitions of a reusable set by those of another full request. It keeps the request's order, because
// clients rotate that order to serve all partitions fairly. It returns false if the set is of no use for the request.
func (s *partitionSet) renew(req *Request) bool {
	mostlyUnneeded := len(s.entries) > 2*len(req.Partitions)
	if s.byID != req.ByID || mostlyUnneeded { // a set names its topics either by id or by name
		return false
	}
	s.subject = req.Subject
	s.order = slices.Grow(s.order[:0], len(req.Partitions))
	var checked *topic // the ACLs are checked again, once for each run of partitions of the same topic
	for i := range req.Partitions {
		p := &req.Partitions[i]
		index := s.indexWithHint(p.Key, i)
		e := &s.entries[index]
		// The previous fetch has read every partition, which has cleared e.isNewlyRequested. So the flag is set only if this loop
		// has met the partition before.
		if isNamedTwice := e.isNewlyRequested; !isNamedTwice {
			s.order = append(s.order, index)
		}
		e.data = p.PartitionData
		e.isNewlyRequested = true
		if e.topic != checked {
			checked = e.topic
			checked.denied = !s.mayRead(checked.name)
		}
	}
	s.removeUnrequested()
	return true
}

// indexWithHint finds or adds a partition. It tries the index hint first, which saves a lookup.
func (s *partitionSet) indexWithHint(k Key, hint int) uint32 {
	if hint < len(s.entries) && s.entries[hint].used() && s.entries[hint].key() == k {
		return uint32(hint)
	}
	return s.findOrAdd(k)
}

// removeUnrequested removes the partitions that the new request does not name.
func (s *partitionSet) removeUnrequested() {
	requested := len(s.order)
	for index := 0; s.size() > requested; index++ {
		if e := &s.entries[index]; e.used() && !e.isNewlyRequested {
			s.remove(e.key())
		}
	}
}
