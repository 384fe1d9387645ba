package console

import (
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/console/search"
)

func TestMistakenNumbersAndTimesInForms(t *testing.T) {
	for _, tt := range []struct{ to, value, want string }{
		{"time", "1798329600", "looks like seconds"},
		{"time", "1798329600000000000", "looks like nanoseconds"},
		{"time", "20261227", "looks like a date"},
		{"time", "1026-12-27", "before 1970"},
		{"time", "-2", "is not a time"},
		{"offset", "1,5", "is not an offset"},
	} {
		_, resetErr := parseResetTarget(tt.to, tt.value)
		form := messageQuery{Time: tt.value}
		if tt.to == "offset" {
			form = messageQuery{Offset: tt.value}
		}
		for _, err := range []error{resetErr, parseStart(nil, form, &search.Query{})} {
			if err == nil || !strings.Contains(asProblem(err).text, tt.want) {
				t.Errorf("%s %s: %v", tt.to, tt.value, err)
			}
		}
	}
	for _, text := range []string{"1,500", "00000000000000001500"} {
		if target, err := parseResetTarget("offset", text); err != nil || *target.Offset != 1500 {
			t.Errorf("offset %s: %v", text, err)
		}
	}
}
