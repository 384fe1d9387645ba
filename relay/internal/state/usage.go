package state

import "sort"

// Usage counts, for each part of a relay topic's log, the payloads that are still needed. The cleaner uses the counts to decide
// which segments to delete. Usage exists only in memory.
//
// The parts are called zones. A zone usually is one segment. But Usage learns of a new segment with a delay, and until then it
// counts that segment's payloads in the previous zone. The new zone then begins after them, so that each payload is later
// subtracted from the zone to which it was added.
type Usage struct {
	zones   []Zone // ascending, and never empty; the first zone also covers the offsets below its base
	highest int64  // the highest location that was ever counted
}

// Zone is a part of the log. It ends at the base of the next one.
type Zone struct {
	Base      int64
	Payloads  int
	Bytes     int64
	StartedMS int64 // the time of the call of StartZone; it is also the time at which the previous zone ended
}

// Zones returns the zones. The last one has no end. The caller must not change them.
func (u *Usage) Zones() []Zone { return u.zones }

// StartZone starts a new zone at the base offset of a new segment. If offsets from there on were counted
// already, the zone starts after them.
func (u *Usage) StartZone(base, nowMS int64) {
	base = max(base, u.highest+1)
	if base > u.zones[len(u.zones)-1].Base { // otherwise the last zone already begins there or later
		u.zones = append(u.zones, Zone{Base: base, StartedMS: nowMS})
	}
}

// Below returns the number of payloads in the zones that begin below an offset.
func (u *Usage) Below(offset int64) (payloads int) {
	for _, z := range u.zones {
		if z.Base >= offset {
			break
		}
		payloads += z.Payloads
	}
	return payloads
}

// Forget removes the zones that end at or below an offset. They must have no payloads.
func (u *Usage) Forget(offset int64) {
	for len(u.zones) > 1 && u.zones[1].Base <= offset {
		u.zones = u.zones[1:]
	}
}

// zone returns the zone that has a location: the last one that begins at or below it, or else the first.
func (u *Usage) zone(location int64) *Zone {
	after := sort.Search(len(u.zones), func(i int) bool { return u.zones[i].Base > location })
	return &u.zones[max(after-1, 0)]
}

func (u *Usage) add(location int64, size int32) {
	u.highest = max(u.highest, location)
	z := u.zone(location)
	z.Payloads++
	z.Bytes += int64(size)
}

func (u *Usage) remove(location int64, size int32) {
	z := u.zone(location)
	z.Payloads--
	z.Bytes -= int64(size)
}
