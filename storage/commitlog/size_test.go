package commitlog

import (
	"reflect"
	"testing"
)

// A broker may have 100,000 logs, and the allocator rounds each one up to a size class. A new field may be worth the next
// class, but the page on sizing must follow.
func TestLogFitsItsSizeClass(t *testing.T) {
	const header = 8 // the allocator adds it to objects of more than 512 bytes
	classes := map[reflect.Type]uintptr{
		reflect.TypeFor[Log](): 1408 - header, reflect.TypeFor[segment](): 224, reflect.TypeFor[segmentIndexes](): 512,
	}
	for typ, class := range classes {
		if size := typ.Size(); size > class {
			t.Errorf("%v takes %d bytes, want at most %d", typ, size, class)
		}
	}
}
