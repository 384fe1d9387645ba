package large

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/light"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	wallSeconds       = "s"
	zooKeeperRequests = "requests to ZooKeeper"
)

// ToolCommand is the argument that makes this program run and measure a command. Linux counts the memory of a
// process's parent for its peak, so the parent must be small.
const ToolCommand = "measure-tool"

// toolRun is the result of ToolCommand.
type toolRun struct {
	ExitCode int
	Said     string // on the standard error
	Values   results.Values
}

// ToolMain gets a file for the standard output, and a command line. It prints a toolRun.
func ToolMain(args []string) error {
	out, err := os.Create(args[0])
	if err != nil {
		return err
	}
	defer out.Close()
	var said strings.Builder
	cmd := exec.Command(args[1], args[2:]...)
	cmd.Stdout, cmd.Stderr = out, &said
	begin := time.Now()
	if err := cmd.Run(); cmd.ProcessState == nil {
		return err
	}
	state := cmd.ProcessState
	return json.NewEncoder(os.Stdout).Encode(toolRun{state.ExitCode(), strings.TrimSpace(said.String()), results.Values{
		wallSeconds:        time.Since(begin).Seconds(),
		results.CPUSeconds: (state.UserTime() + state.SystemTime()).Seconds(),
		results.Peak:       float64(state.SysUsage().(*syscall.Rusage).Maxrss<<10) / 1e6,
	}})
}

// runTool measures a command of a build, and returns its standard output. Exit codes other than 0 and alsoFine are errors.
func runTool(b *runner.Bench, subject string, args []string, alsoFine ...int) (results.Values, []byte, error) {
	file := filepath.Join(b.TempDir(), "output")
	printed := harness.Run(b, b.Scale.Large.Limit, process.Self(slices.Concat([]string{ToolCommand, file, b.Binary(subject)}, args)...))
	var run toolRun
	if err := json.Unmarshal([]byte(printed), &run); err != nil {
		return nil, nil, err
	}
	if run.ExitCode != 0 && !slices.Contains(alsoFine, run.ExitCode) {
		return nil, nil, fmt.Errorf("exit code %d: %s", run.ExitCode, strings.Join(strings.Fields(run.Said), " "))
	}
	output, err := os.ReadFile(file)
	return run.Values, output, err
}

// doctor may have warnings, because light brokers have no settings.
func (c *lightCluster) doctor() (results.Values, error) {
	const warnings = 10
	values, _, err := runTool(c.b, c.subject, []string{"doctor", "-b", c.controller.Addr}, warnings)
	return values, err
}

// balance only plans.
func (c *lightCluster) balance() (results.Values, error) {
	// The real broker has no replicas, and should get none.
	args := []string{"cluster", "balance", "-b", c.controller.Addr, "--exclude", fmt.Sprint(c.controller.id)}
	values, _, err := runTool(c.b, c.subject, args)
	return values, err
}

func backUp(b *runner.Bench, subject string, z *largeZooKeeper) (values results.Values, err error) {
	dir := b.TempDir()
	args := []string{"backup", filepath.Join(dir, "backup"), "--override", "zookeeper.connect=" + z.Addr, "--override", "log.dirs=" + dir}
	count, err := z.CountRequests(func() (err error) {
		values, _, err = runTool(b, subject, args)
		return err
	})
	if err != nil {
		return nil, err
	}
	values[zooKeeperRequests] = count.All
	return values, nil
}

func exportCase(acls int) string   { return fmt.Sprintf("export of %s ACLs", format.Counted(acls)) }
func backupCase(znodes int) string { return fmt.Sprintf("backup of %s znodes", format.Counted(znodes)) }

func measureTools(r *scaleRun) {
	for _, subject := range r.Builds() {
		for _, acls := range r.sizes.AndTenth(r.sizes.ACLs) {
			r.alone(exportCase(acls), subject, func() (results.Values, error) { return exportACLs(r.Bench, subject, acls) })
		}
		r.alone(backupCase(r.sizes.BackedUp), subject, func() (results.Values, error) {
			const partitions, znodes = 2, 7 // of a topic
			topics := r.sizes.BackedUp / znodes
			z, err := startZooKeeperWith(r.Bench, light.NewPlan(light.Size{Partitions: topics * partitions, Brokers: runner.ClusterSize}, partitions))
			if err != nil {
				return nil, err
			}
			return backUp(r.Bench, subject, z)
		})
	}
}

// exportACLs gives each ACL its own topic and user.
func exportACLs(b *runner.Bench, subject string, acls int) (results.Values, error) {
	z, err := startLargeZooKeeper(b)
	if err != nil {
		return nil, err
	}
	w := &light.ZnodeWriter{Conn: z.Conn}
	w.Create("/kafka-acl", nil)
	w.Create("/kafka-acl/Topic", nil)
	for i := range acls {
		w.Create(fmt.Sprint("/kafka-acl/Topic/guarded-", i), fmt.Appendf(nil,
			`{"acls":[{"principal":"User:user-%d","permissionType":"Allow","host":"*","operation":"Read"}],"version":1}`, i))
	}
	if err := w.Flush(); err != nil {
		return nil, err
	}
	o := b.Options(runner.WithACLs...)
	o.ZooKeeper = z.Addr
	broker := b.Launch(subject, o)
	values, output, err := runTool(b, subject, []string{"apply", "--export", "-b", broker.Addr})
	if n := bytes.Count(output, []byte("guarded-")); err == nil && n != acls {
		return nil, errors.New("the export has " + format.Counted(n) + " ACLs")
	}
	return values, err
}
