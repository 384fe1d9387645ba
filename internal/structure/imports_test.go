// Package structure checks a rule about the module's structure that the compiler does not check:
// imports point one way.
package structure

import (
	"encoding/json"
	"io"
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/gracchus-mq/gracchus"

// layers lists the packages from top to bottom. A package may import packages
// of lower layers only; packages of one layer do not import each other.
var layers = [][]string{
	{"", "examples/worker"},
	{"cli"},
	{"cli/moves"},
	{"cli/moves/plan"},
	{"cli/doctor", "cli/local", "cli/logdump"},
	{"broker", "cli/client"},
	{"broker/internal/consoleclient", "broker/internal/control", "broker/internal/health", "broker/internal/offline", "broker/internal/reporter", "broker/internal/startup"},
	{"broker/internal/configs", "broker/internal/listener", "broker/internal/shutdown"},
	{"broker/internal/zookeeper"},
	{"broker/internal/fanout", "broker/internal/heap", "broker/internal/machine", "broker/internal/openfiles"},
	{"broker/console", "broker/web"},
	{"broker/console/history", "broker/console/search"},
	{"admin/recordjson"},
	{"admin/schemas"},
	{"broker/api"},
	{"broker/internal/coordinators"},
	{"broker/fetch"},
	{"broker/server"},
	{"broker/cruisecontrol", "lag"},
	{"broker/backup", "cluster/controller", "group", "relay", "txn", "cluster/topics"},
	{"share"},
	{"share/internal/queue"},
	{"broker/backup/review", "group/internal/assignor"},
	{"relay/internal/machine", "share/state"},
	{"relay/header", "relay/internal/state", "replica/produce"},
	{"coordinator", "replica"},
	{"cluster/logend"},
	{"cluster/acls", "cluster/peer", "cluster/producerid", "cluster/tokens", "cluster/users"},
	{"cluster"},
	{"storage"},
	{"storage/cleaner"},
	{"storage/commitlog"},
	{"storage/producerstate"},
	{"cluster/dynconfig"},
	{"zkmeta"},
	{"zkmeta/session", "zkmeta/zkserver"},
	{"zkmeta/zkproto"},
	{"security/quota", "security/audit", "security/authn", "security/tlsconf"},
	{"security/acl"},
	{"security/digestmd5", "security/kerberos", "security/keystore", "security/oauth", "security/scram"},
	{"security/internal/pki", "security/sasl"},
	{"config", "admin/facts", "storage/vfs"},
	{"config/groupconfig", "config/relayconfig", "admin/deadletters", "security/jaas", "config/internal/passwords"},
	{"security"},
	{"protocol/record"},
	{"protocol"},
	{"protocol/wire"},
	{"admin/report"},
	{"admin/diagnose", "internal/telemetry/metrics"},
	{"protocol/relaystatus", "protocol/sharestatus"},
}

type goPackage struct {
	ImportPath string
	Imports    []string
}

func TestImportsPointOneWay(t *testing.T) {
	depth := map[string]int{}
	for i, layer := range layers {
		for _, p := range layer {
			depth[p] = i
		}
	}
	for _, p := range listPackages(t) {
		from, helper := relative(p.ImportPath)
		if helper {
			continue
		}
		fromDepth, known := depth[from]
		if !known {
			t.Errorf("package %q has no place in the import order: give it one in importorder_test.go and in docs/ARCHITECTURE.md", from)
			continue
		}
		for _, imp := range p.Imports {
			if imp != module && !strings.HasPrefix(imp, module+"/") {
				continue
			}
			to, helper := relative(imp)
			if helper {
				if strings.HasSuffix(to, "test") {
					t.Errorf("%s imports %s, which is for tests", from, to)
				}
				continue
			}
			if toDepth, known := depth[to]; known && toDepth <= fromDepth {
				t.Errorf("%s imports %s, but imports must point downward", from, to)
			}
		}
	}
}

// relative removes the module path. A helper is a package below internal/ that has no layer, or
// the test helpers of a package (footest for foo). Every layer may use helpers.
func relative(path string) (rel string, helper bool) {
	rel = strings.TrimPrefix(strings.TrimPrefix(path, module), "/")
	layered := slices.ContainsFunc(layers, func(layer []string) bool { return slices.Contains(layer, rel) })
	return rel, strings.HasPrefix(rel, "internal/") && !layered || strings.HasSuffix(rel, "test")
}

func listPackages(t *testing.T) []goPackage {
	t.Helper()
	watchSources(t)
	cmd := exec.Command("go", "list", "-json=ImportPath,Imports", "./...")
	cmd.Dir = "../.."
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var packages []goPackage
	dec := json.NewDecoder(strings.NewReader(string(out)))
	for {
		var p goPackage
		if err := dec.Decode(&p); err == io.EOF {
			return packages
		} else if err != nil {
			t.Fatalf("go list output: %v", err)
		}
		packages = append(packages, p)
	}
}

// watchSources reads all folders, because the test cache does not know which files go list reads.
// With this, it drops its result when a file changes.
func watchSources(t *testing.T) {
	t.Helper()
	if err := filepath.WalkDir("../..", func(string, fs.DirEntry, error) error { return nil }); err != nil {
		t.Fatal(err)
	}
}
