package server

import (
	"reflect"
	"testing"
)

// Go's allocator has a size class of 1,408 bytes, of which its header takes 8. The next class makes each
// connection 150 bytes larger.
func TestConnSize(t *testing.T) {
	if size := reflect.TypeFor[conn]().Size(); size > 1400 {
		t.Errorf("a conn has %d bytes, want at most 1400", size)
	}
}
