package kubernetes

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

func TestReleasedChartNamesThePushedImage(t *testing.T) {
	t.Parallel()
	harness.NeedClone(t)
	helm := harness.Fetch(t, "helm")
	for repository, want := range map[string]string{"": "gracchus", "localhost:5000/Owner/Gracchus": "localhost:5000/owner/gracchus"} {
		dist := t.TempDir()
		release := exec.Command(filepath.Join(harness.Repository(), "scripts", "release"), "v1.2.0-rc1", "chart")
		release.Env = append(os.Environ(), "DIST="+dist, "IMAGE_REPOSITORY="+repository, "PATH="+filepath.Dir(helm)+":"+os.Getenv("PATH"))
		harness.Run(t, time.Minute, release)
		text := harness.Run(t, time.Minute, exec.Command(helm, "template", "kafka", filepath.Join(dist, "gracchus-1.2.0-rc1.tgz")))
		if n := strings.Count(text, `image: "`+want+`:1.2.0-rc1"`); n == 0 || n != strings.Count(text, "image: ") {
			t.Errorf("with IMAGE_REPOSITORY=%s, %d containers have the image %s", repository, n, want)
		}
	}
	workflow := readFile(t, filepath.Join(harness.Repository(), ".github/workflows/release.yml"))
	if !strings.Contains(workflow, "\nenv:\n  IMAGE_REPOSITORY: ") || !strings.Contains(workflow, `"docker://${IMAGE_REPOSITORY,,}:${GITHUB_REF_NAME#v}"`) {
		t.Error("the workflow must give one IMAGE_REPOSITORY to all jobs, and push the image there")
	}
}

// TestCgroupV2InAContainer uses folders instead of cgroups. The kubelet needs controllers in the root that it sees, and the
// kernel gives them only to the children of cgroups without processes.
func TestCgroupV2InAContainer(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	for name, content := range map[string]string{
		"cgroup.controllers": "cpu memory\n", "cgroup.type": "domain\n", "cgroup.procs": "1\n7\n",
		"cluster/cgroup.controllers": "cpu memory\n", "cluster/cgroup.type": "domain\n",
		"bin/unshare": "#!/bin/sh\nshift\nexec \"$@\"\n",
	} {
		path := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o700)); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command("bash", "-euc", `. scripts/lib/common.sh; . scripts/lib/kubernetes/cgroups.sh
		cgroups=$0 PATH=$0/bin:$PATH
		exec_in_cgroup cluster sh -c 'echo $$'`, root)
	cmd.Dir = harness.Repository()
	pid := harness.Run(t, time.Minute, cmd)
	for name, want := range map[string]string{
		"init/cgroup.procs": "1\n7\n", "cgroup.subtree_control": "+cpu +memory\n",
		"cluster/node/cgroup.procs": pid, "cluster/cgroup.subtree_control": "+cpu +memory\n",
	} {
		if got := readFile(t, filepath.Join(root, name)); got != want {
			t.Errorf("%s has %q, want %q", name, got, want)
		}
	}
}
