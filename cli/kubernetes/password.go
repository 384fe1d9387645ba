package kubernetes

import (
	"context"
	"errors"

	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/podconfig"
)

var errOwnPasswordChanged = errors.New(`the password of "broker" in the Secret of auth.secret differs from that of the running brokers: ` +
	"put the old one back, or upgrade with maintenance=true and then with maintenance=false")

// checkOwnPassword fails if a running broker refuses the password of this pod. A starting broker stores its passwords
// in ZooKeeper, so it would lock out the running ones.
func checkOwnPassword(ctx context.Context, pod podconfig.Pod, run runner) error {
	const asked = 3 // the first pods exist in every larger cluster
	for ordinal := range asked {
		if ordinal == pod.Ordinal {
			continue
		}
		_, err := run(ctx, "", "topic", "list", "--bootstrap-server", pod.AddressOf(ordinal), "--timeout", "2s")
		if hasExitCode(err, exit.Denied) {
			return errOwnPasswordChanged
		}
		if err == nil {
			break
		}
	}
	return nil
}
