package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/kubeapi"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// This file has the Kubernetes Job that Helm runs before an upgrade. An error of the Job refuses the upgrade. The Job compares the
// chart's new values, which are in the metadata of its own pod (j.self), with those of the running brokers.

// instanceLabel has the name of the Helm release.
const instanceLabel = "app.kubernetes.io/instance"

func prepareCommand() *cobra.Command {
	return jobCommand(&cobra.Command{
		Use:   "prepare STATEFULSET BROKERS",
		Short: "Before an upgrade, check it, and empty the brokers that it removes",
		Args:  cmdline.Exactly(2, "a StatefulSet and the number of brokers"),
	}, func(ctx context.Context, j job, args []string) error {
		brokers, err := strconv.Atoi(args[0])
		if err != nil || brokers < 1 {
			return exit.Usagef("%q is no number of brokers", args[0])
		}
		return j.prepare(ctx, brokers)
	})
}

// prepare checks an upgrade to this number of brokers, and moves the replicas off the brokers that it removes.
func (j job) prepare(ctx context.Context, brokers int) error {
	// Validate the declared file now, so that a mistake in it refuses the upgrade.
	if _, err := j.declaredFile(); err != nil {
		return err
	}
	set, err := j.api.StatefulSet(ctx, j.name)
	if kubeapi.HasCode(err, http.StatusNotFound) {
		return j.checkOrphans(ctx, brokers)
	} else if err != nil {
		return err
	}
	// Refuse a change that would split the cluster or lose its state, such as other broker ids.
	if err := checkTopology(set.Metadata, j.self.Metadata); err != nil {
		return err
	}
	if err := j.writeClient(); err != nil { // the credentials for the gracchus commands of the next steps
		return err
	}
	if err := j.checkSubject(ctx); err != nil {
		return err
	}
	return j.prepareScaleDown(ctx, set, brokers)
}

// checkSubject refuses a certificate with which a restarted broker would have no rights. That can happen if the brokers are
// super users through the name in their certificate, its X.509 subject. To find out, it runs "gracchus acl list" with the new
// certificate. The Helm value maintenance=true skips the check, and is the way to change the subject.
//
// The check also passes if no broker responds, because the upgrade may be meant to repair them. The Job "roll" then stops at
// the first broker without rights.
func (j job) checkSubject(ctx context.Context) error {
	if !j.spec.SubjectIsSuperUser() || j.spec.Maintenance {
		return nil
	}
	if j.isDeniedACLList(ctx) {
		return errors.New("the upgrade is refused: a running broker gives no rights to the subject of the certificate in tls.secret. " +
			"Put the earlier subject back, and delete each pod that has started with another one. " +
			"To change the subject, upgrade with maintenance=true")
	}
	return nil
}

// isDeniedACLList reports whether the brokers deny "gracchus acl list". It returns false if they stay unreachable for 15 seconds.
func (j job) isDeniedACLList(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	for {
		const noInput = ""
		_, err := j.runQuietly(ctx, noInput, "acl", "list")
		if err == nil {
			return false
		}
		if failed, ok := errors.AsType[*exit.Error](err); ok && failed.Code != exit.Unreachable {
			return failed.Code == exit.Denied
		}
		if interrupted := async.Sleep(ctx, 2*time.Second); interrupted != nil {
			return false
		}
	}
}

// checkOrphans checks the pods that a new StatefulSet will adopt. A first installation has none. They exist if a user has
// deleted the StatefulSet and kept its pods, which is the way to get larger volumes. The chart's admission policy, which
// refuses an unprepared scale-down of a StatefulSet, does not protect such pods.
func (j job) checkOrphans(ctx context.Context, brokers int) error {
	labels := map[string]string{"app.kubernetes.io/name": "gracchus", "app.kubernetes.io/component": "broker"}
	labels[instanceLabel] = j.self.Metadata.Labels[instanceLabel]
	pods, err := j.api.Pods(ctx, labels)
	if err != nil {
		return err
	}
	for _, pod := range pods {
		name := pod.Metadata.Name
		switch {
		case name != fmt.Sprint(j.name, "-", ordinal(pod)): // a StatefulSet names its pods NAME-0, NAME-1 and so on
			return fmt.Errorf("the upgrade is refused: it would replace %s by an empty broker with another name. "+
				"Put the earlier fullnameOverride back", name)
		case ordinal(pod) >= brokers:
			return fmt.Errorf("the upgrade is refused: a new StatefulSet would delete %s, which may have replicas. "+
				"Keep the number of brokers, and lower it in a later upgrade", name)
		}
		if err := checkTopology(pod.Metadata, j.self.Metadata); err != nil {
			return err
		}
	}
	fmt.Fprintln(j.out, "The StatefulSet does not exist yet. The new one removes no broker.")
	return nil
}
