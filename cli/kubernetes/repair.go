package kubernetes

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
)

// repairCommand returns the command that the Kubernetes Job "repair" runs. It replaces the pods that are broken and have an
// outdated template, so that a corrected upgrade takes effect. The Job "roll" cannot do that under Argo CD, because Argo CD
// starts it only when all pods are ready.
//
// With --zookeeper-jaas the Job also sets ZooKeeper's password, once. The chart's templates cannot do that under Argo CD, where
// they cannot look up whether the Secret has a password already.
func repairCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "repair STATEFULSET",
		Short: "During a sync of Argo CD, replace the outdated pods that are broken",
		Args:  cmdline.Exactly(1, "a StatefulSet"),
	}
	jaas := cmd.Flags().String("zookeeper-jaas", "", "put this `text` into the ensemble's Secret if that is empty, with a random {password}")
	return jobCommand(cmd, func(ctx context.Context, j job, _ []string) error {
		if *jaas != "" {
			if err := j.setZooKeeperPassword(ctx, *jaas); err != nil {
				return err
			}
		}
		_, err := j.follow(ctx, nextRepair) // takes the steps that nextRepair chooses, until all pods are ready
		return err
	})
}

// setZooKeeperPassword fills the Secret of the ZooKeeper ensemble that the Helm chart has installed, unless it is filled
// already. The ensemble and the brokers take their login from it. jaas is a JAAS configuration with the placeholder {password}.
func (j job) setZooKeeperPassword(ctx context.Context, jaas string) error {
	const key = "jaas.conf"
	secret, err := j.api.Secret(ctx, j.name+"-zookeeper")
	if err != nil || len(secret.Data[key]) > 0 {
		return err
	}
	fmt.Fprintln(j.out, "ZooKeeper gets a new password. If pods run with an earlier one, delete all pods of ZooKeeper and of the brokers.")
	return j.api.SetKey(ctx, secret, key, strings.ReplaceAll(jaas, "{password}", rand.Text()))
}
