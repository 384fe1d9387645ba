package kubernetes

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/declared"
	"github.com/gracchus-mq/gracchus/cli/apply"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
)

func applyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "apply STATEFULSET",
		Short: "After an upgrade, apply the value declared",
		Args:  cmdline.Exactly(1, "a StatefulSet"),
	}
	allowed := cmd.Flags().String("data-loss-for", "", "the `checksum` of the file whose changes may delete records")
	return jobCommand(cmd, func(ctx context.Context, j job, _ []string) error {
		if err := j.writeClient(); err != nil { // the client.properties with which "gracchus apply" connects
			return err
		}
		// Wait until all pods are up to date and ready. kubectl apply starts all Jobs at once, so the Job that restarts the
		// brokers may still be running. onlyWait makes follow wait without restarting any pod itself.
		if _, err := j.follow(ctx, onlyWait); err != nil {
			return err
		}
		// describeCluster retries for a while, so this waits until the new pod can reach the brokers.
		if _, err := j.describeCluster(ctx); err != nil {
			return err
		}
		return j.apply(ctx, *allowed)
	})
}

// declaredFile returns the file in the chart's value "declared", or an error if it is not valid. The chart passes it in an
// annotation of the Job's own pod.
func (j job) declaredFile() ([]byte, error) {
	file, err := base64.StdEncoding.DecodeString(j.self.Metadata.Annotations["gracchus/declared"])
	if err == nil && len(file) > 0 {
		_, err = declared.Parse("declared", file)
	}
	return file, err
}

// apply runs "gracchus apply". It allows data loss only if dataLossFor is the checksum of the file. If the operator forgets to
// remove that permission, it therefore does not cover a later version of the file.
func (j job) apply(ctx context.Context, dataLossFor string) error {
	file, err := j.declaredFile()
	if err != nil {
		return err
	}
	checksum := fmt.Sprintf("sha256-%.8x", sha256.Sum256(file))
	cmd := apply.Command()
	cmd.SilenceErrors = true
	cmd.SilenceUsage = true
	cmd.SetArgs([]string{"-", "--execute", "--timeout", "5m", fmt.Sprint("--allow-data-loss=", dataLossFor == checksum)})
	cmd.SetIn(bytes.NewReader(file))
	cmd.SetOut(j.out)
	cmd.SetErr(j.out)
	err = cmd.ExecuteContext(ctx)
	if errors.Is(err, apply.ErrDataLoss) {
		return fmt.Errorf("a change of declared deletes records, so nothing was applied. To allow it, set declaredAllowDataLoss=%s", checksum)
	}
	return err
}
