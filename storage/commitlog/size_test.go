package commitlog

import (
	"reflect"
	"testing"
)

// A broker may have 100,000 logs, and the allocator rounds each one up to a size class. A new field may be worth the next
// class, but the page on sizing must follow.
func TestLogFitsItsSizeClass(t *testing.T) {
	const header = 8 // of the allocator
	for typ, class := range map[reflect.Type]uintptr{reflect.TypeFor[Log](): 1152, reflect.TypeFor[segment](): 704} {
		if size := typ.Size() + header; size > class {
			t.Errorf("%v takes %d bytes, want at most %d", typ, size, class)
		}
	}
}
