package journal

import "slices"

// Hold lets the appends of one request share a group. Otherwise the first one would start a commit, and the others would wait for a second
// sync. A Hold delays no other caller, and the commit of another caller also writes its entries. The zero value is ready to use. It is
// not safe for concurrent use.
type Hold struct {
	first  *Journal // apart from the others, so that most requests allocate nothing
	others []*Journal
}

func (h *Hold) add(j *Journal) {
	switch {
	case h.first == nil:
		h.first = j
	case h.first != j && !slices.Contains(h.others, j):
		h.others = append(h.others, j)
	}
}

// Release starts the commits that the Hold has put off.
func (h *Hold) Release() {
	if h.first == nil {
		return
	}
	h.first.commitOpenGroup()
	for _, j := range h.others {
		j.commitOpenGroup()
	}
	*h = Hold{}
}

func (j *Journal) commitOpenGroup() {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.open.logs) > 0 {
		j.commitSoon()
	}
}
