// Package release knows the version of this program, and the commit that it was built from.
package release

import (
	"cmp"
	"runtime/debug"
	"strings"
)

// module is this module's path. Another program can have it as a dependency.
const module = "github.com/gracchus-mq/gracchus"

// scripts/release sets these when it links the program. In other builds they are empty.
var version, commit string

// Version returns the version, such as 1.2.0. For a build from a working tree, it is the version that Go
// derives from the commit, or "(devel)".
func Version() string {
	info, _ := debug.ReadBuildInfo()
	return cmp.Or(version, versionOf(info))
}

// Commit returns the first 12 digits of the commit. "+dirty" follows if the working tree had changes.
// The result is empty if Go has not recorded the commit, as after "go install" of a tag. Then the version is that tag.
func Commit() string {
	info, _ := debug.ReadBuildInfo()
	return cmp.Or(commit, commitOf(info))
}

// Describe returns the version for people, with the commit unless the version has it.
func Describe() string {
	return describe(Version(), Commit())
}

func describe(version, commit string) string {
	if strings.HasSuffix(version, commit) { // also true if the commit is unknown
		return version
	}
	return version + " (commit " + commit + ")"
}

// versionOf returns this module's version from Go's build information. The module is either a dependency of another program,
// or the main module.
func versionOf(info *debug.BuildInfo) string {
	if info == nil {
		return "unknown"
	}
	for _, dependency := range info.Deps {
		if dependency.Path == module {
			if dependency.Replace != nil {
				dependency = dependency.Replace
			}
			return cmp.Or(dependency.Version, "(devel)")
		}
	}
	return info.Main.Version
}

const commitDigits = 12

func commitOf(info *debug.BuildInfo) string {
	if info == nil {
		return ""
	}
	var revision, dirty string
	for _, setting := range info.Settings {
		switch {
		case setting.Key == "vcs.revision":
			revision = setting.Value
		case setting.Key == "vcs.modified" && setting.Value == "true":
			dirty = "+dirty"
		}
	}
	if info.Main.Path == module && len(revision) >= commitDigits { // the vcs settings describe only the main module
		return revision[:commitDigits] + dirty
	}
	// The version of a commit without a tag ends with its time and its digits, as in v0.0.0-20261230135149-607a8f837f7b.
	if parts := strings.Split(versionOf(info), "-"); len(parts) >= 3 && len(parts[len(parts)-1]) == commitDigits {
		return parts[len(parts)-1]
	}
	return ""
}
