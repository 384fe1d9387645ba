package report

import "testing"

func TestParseQuery(t *testing.T) {
	for _, q := range []Query{{Kind: Problems}, {Topic, 2, "a.b.1"}, {Group, 1, ""}, {Queue, 0, ". \x00"}} {
		if got, ok := ParseQuery(q.ConfigName()); !ok || got != q {
			t.Errorf("%+v became %+v, %v", q, got, ok)
		}
	}
	for _, name := range []string{"", "log.dirs", "topic.0.a", QueryPrefix, QueryPrefix + "topic.0", QueryPrefix + "topic.3.a", QueryPrefix + "topic.-1.a", QueryPrefix + "topic.x.a", QueryPrefix + "other.0.a"} {
		if q, ok := ParseQuery(name); ok {
			t.Errorf("%q is the report %+v", name, q)
		}
	}
}
