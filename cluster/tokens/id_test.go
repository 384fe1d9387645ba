package tokens

import "testing"

func TestIDsDoNotLookLikeFlags(t *testing.T) {
	for range 2000 {
		if id := newID(); len(id) != 22 || id[0] == '-' {
			t.Fatalf("the id is %q", id)
		}
	}
}
