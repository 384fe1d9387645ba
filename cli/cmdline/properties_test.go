package cmdline

import (
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/admin"
)

func TestConfigFlags(t *testing.T) {
	got, err := ParseProperties("config", []string{"a.b=1,c=[x,y], d=e=f", "g=1,2"})
	want := []admin.Property{{Name: "a.b", Value: "1"}, {Name: "c", Value: "x,y"}, {Name: "d", Value: "e=f"}, {Name: "g", Value: "1,2"}}
	if err != nil || len(got) != len(want) {
		t.Fatalf("got %q, %v", got, err)
	}
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("got %q, want %q", got[i], want[i])
		}
	}
	for _, wrong := range []string{"a", "=1", "a=1,a=2"} {
		if got, err := ParseProperties("config", []string{wrong}); err == nil {
			t.Errorf("%q is accepted as %q", wrong, got)
		}
	}
}

func TestParseConfigs(t *testing.T) {
	const route = "gracchus.relay.route.a"
	for text, want := range map[string][]admin.Property{
		"a=1,2, b=[3,4]":                      {{Name: "a", Value: "1,2"}, {Name: "b", Value: "3,4"}},
		"a=[1,b.c=2],d=3":                     {{Name: "a", Value: "1,b.c=2"}, {Name: "d", Value: "3"}},
		"a=[1,b=2":                            {{Name: "a", Value: "[1"}, {Name: "b", Value: "2"}},
		route + "=x,y=z | h:a b":              {{Name: route, Value: "x,y=z | h:a b"}},
		route + "=x,y=z,segment.ms=5":         {{Name: route, Value: "x,y=z"}, {Name: "segment.ms", Value: "5"}},
		route + "=#,preallocate=true":         {{Name: route, Value: "#"}, {Name: "preallocate", Value: "true"}},
		route + "=[x,y.z=1]," + route + "b=#": {{Name: route, Value: "x,y.z=1"}, {Name: route + "b", Value: "#"}},
	} {
		if got, err := ParseProperties("add-config", []string{text}); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
}
