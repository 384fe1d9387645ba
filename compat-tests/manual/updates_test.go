package manual

import (
	"path"
	"slices"
	"testing"

	"go.yaml.in/yaml/v3"
)

// pinnedModules get no proposals of updates. They run only in tests. The tools need the libraries of an old Kubernetes, and
// goka runs with those that its release names.
var pinnedModules = []string{"/compat-tests/programs/testdata/goka", "/scripts/tools/argo-sync", "/scripts/tools/network-policy"}

// TestUpdatesCoverAllModules fails for a Go module whose libraries nobody watches.
func TestUpdatesCoverAllModules(t *testing.T) {
	var dependabot struct {
		Updates []struct {
			Ecosystem   string `yaml:"package-ecosystem"`
			Directories []string
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, ".github/dependabot.yml")), &dependabot); err != nil {
		t.Fatal(err)
	}
	listed := slices.Clone(pinnedModules)
	for _, update := range dependabot.Updates {
		if update.Ecosystem == "gomod" {
			listed = append(listed, update.Directories...)
		}
	}
	var modules []string
	for _, name := range files(t) {
		if path.Base(name) == "go.mod" {
			modules = append(modules, path.Dir("/"+name))
		}
	}
	slices.Sort(listed)
	slices.Sort(modules)
	if !slices.Equal(listed, modules) {
		t.Errorf(".github/dependabot.yml and pinnedModules have\n%v\nbut the repository has\n%v", listed, modules)
	}
}
