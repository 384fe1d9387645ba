package release

import (
	"runtime/debug"
	"testing"
)

func TestVersionAndCommit(t *testing.T) {
	const untagged = "v0.0.0-20261230135149-607a8f837f7b"
	own := func(version string) debug.Module { return debug.Module{Path: module, Version: version} }
	other := debug.Module{Path: "example.org/app", Version: "v9.0.0"}
	checkout := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{{Key: "vcs.revision", Value: "607a8f837f7b0000000000000000000000000000"}, {Key: "vcs.modified", Value: modified}}
	}
	for name, c := range map[string]struct {
		info              *debug.BuildInfo
		commit, described string
	}{
		"checkout":          {&debug.BuildInfo{Main: own(untagged), Settings: checkout("false")}, "607a8f837f7b", untagged},
		"modified checkout": {&debug.BuildInfo{Main: own(untagged + "+dirty"), Settings: checkout("true")}, "607a8f837f7b+dirty", untagged + "+dirty"},
		"checkout of a tag": {&debug.BuildInfo{Main: own("v1.2.0"), Settings: checkout("false")}, "607a8f837f7b", "v1.2.0 (commit 607a8f837f7b)"},
		"installed commit":  {&debug.BuildInfo{Main: own(untagged)}, "607a8f837f7b", untagged},
		"installed tag":     {&debug.BuildInfo{Main: own("v1.3.0-rc1")}, "", "v1.3.0-rc1"},
		"without git":       {&debug.BuildInfo{Main: own("(devel)")}, "", "(devel)"},
		"in another program": {
			&debug.BuildInfo{Main: other, Deps: []*debug.Module{new(own("v1.2.0"))}, Settings: checkout("true")}, "", "v1.2.0",
		},
		"replaced by a folder": {
			&debug.BuildInfo{Main: other, Deps: []*debug.Module{{Path: module, Version: untagged, Replace: &debug.Module{Path: "../"}}}}, "", "(devel)",
		},
		"no information": {nil, "", "unknown"},
	} {
		commit := commitOf(c.info)
		if described := describe(versionOf(c.info), commit); commit != c.commit || described != c.described {
			t.Errorf("%s: the commit is %q and the description %q, want %q and %q", name, commit, described, c.commit, c.described)
		}
	}
}
