package report

import "testing"

func TestParse(t *testing.T) {
	for _, q := range []Query{{Kind: Problems}, {Topic, 2, "a.b.1"}, {Group, 1, ""}, {Queue, 0, ". \x00"}} {
		if got, ok := Parse(q.ConfigName()); !ok || got != q {
			t.Errorf("%+v became %+v, %v", q, got, ok)
		}
	}
	for _, name := range []string{"", "log.dirs", "topic.0.a", Prefix, Prefix + "topic.0", Prefix + "topic.3.a", Prefix + "topic.-1.a", Prefix + "topic.x.a", Prefix + "other.0.a"} {
		if q, ok := Parse(name); ok {
			t.Errorf("%q is the report %+v", name, q)
		}
	}
}
