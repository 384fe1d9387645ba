// Package release knows the version of this program.
package release

import (
	"cmp"
	"runtime/debug"
)

// ConfigName is the read-only configuration in which a broker reports its version. DescribeConfigs returns it only if
// the request names it.
const ConfigName = "gracchus.version"

// version is set by scripts/release. Other builds have none.
var version string

// Version returns the version, such as 1.2.0. For a build from a working tree, it is the version that Go
// derives from the commit, or "(devel)".
func Version() string {
	built := "unknown"
	if info, ok := debug.ReadBuildInfo(); ok {
		built = info.Main.Version
	}
	return cmp.Or(version, built)
}
