// Package kubernetes has the commands that the pods of the Helm chart run. They are hidden and may change in any release,
// because only the chart of the same release calls them.
//
// The package uses these words:
//   - A value is one of Helm's values, the settings of the chart. The value "declared" holds a file for "gracchus apply".
//   - A pod is outdated if it was made from an older template of the StatefulSet. Its ordinal is the number at the end of its name.
//   - In maintenance (the value maintenance=true), the pods run without their brokers.
//   - The Job "roll" restarts the brokers one by one after an upgrade.
package kubernetes

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/kubeapi"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/podconfig"
)

// Command returns the command "kubernetes".
func Command() *cobra.Command {
	cmd := &cobra.Command{Use: "kubernetes", Short: "Commands that the pods of the Helm chart run", Hidden: true, RunE: cmdline.NeedsCommand}
	cmd.AddCommand(zoneCommand(), startCommand(), inSyncCommand(), prepareCommand(), repairCommand(), rollCommand(), applyCommand())
	return cmd
}

// thisPod describes the broker's pod in which the process runs. The chart provides the facts: the environment variables, and a
// mounted file with the Spec, which has the chart's settings.
func thisPod() (pod podconfig.Pod, err error) {
	pod = podconfig.Pod{Dirs: podconfig.InPod, Name: os.Getenv("POD_NAME"), NodeIP: os.Getenv("NODE_IP")}
	if pod.Spec, err = podconfig.ReadSpec(pod.Dirs.Spec()); err != nil {
		return pod, err
	}
	pod.Ordinal, err = kubeapi.Ordinal(pod.Name)
	return pod, err
}
