package manual

import "testing"

func TestRoffEscapes(t *testing.T) {
	if got := roff(`.a\b -x 'y'`); got != `\&.a\eb \-x \(aqy\(aq` {
		t.Errorf("escaped: %s", got)
	}
}
