package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/podconfig"
	"github.com/gracchus-mq/gracchus/cluster/users"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// recheckInterval is how often a pod looks for removed users again.
const recheckInterval = time.Minute

var errOwnPasswordChanged = errors.New(`the password of "broker" in the Secret of auth.secret differs from that of the running brokers: ` +
	"put the old one back, or upgrade with maintenance=true and then with maintenance=false")

// secretUsers keeps the SCRAM users in ZooKeeper equal to those in the Secret auth.secret. Every pod does this when it starts,
// and whenever its copy of the Secret changes. A pod that has applied an old copy corrects that when the copy is updated.
// It is not safe for concurrent use.
//
// In its methods, the map secret has the Secret's passwords by user. The brokers log in to each other as one of these users,
// podconfig.BrokerUser. That user's password is the "own password", and must not change while brokers run.
type secretUsers struct {
	pod    podconfig.Pod
	logger *slog.Logger

	applied   map[string]string // the password that this pod has stored for each user
	removed   map[string]bool   // the users that this pod has deleted; a pod with an old copy of the Secret may create them again
	checkedAt time.Time         // when this pod last checked that the removed users are still gone
}

// start applies the Secret before the broker starts, so that a user who was removed meanwhile cannot authenticate there.
func (s *secretUsers) start(ctx context.Context, secret map[string]string) error {
	s.applied = map[string]string{}
	s.removed = map[string]bool{}
	s.checkedAt = time.Now()
	return s.withZooKeeper(ctx, func(ctx context.Context, zk *zkmeta.Client) error {
		if err := s.checkOwnPassword(ctx, zk, secret[podconfig.BrokerUser]); err != nil {
			return err
		}
		// Find the users that were created from the Secret earlier, and are no longer in it. Adding them to s.applied makes
		// s.apply delete them.
		stored, err := s.owned(zk).Names(ctx)
		if err != nil {
			return err
		}
		for _, name := range stored {
			if _, stays := secret[name]; !stays {
				s.applied[name] = "" // the password is unknown
			}
		}
		if err := s.apply(ctx, zk, secret); err != nil {
			return err
		}
		return s.warnOfOtherSuperUsers(ctx, zk, secret)
	})
}

// update applies a changed Secret. The next call repeats what has failed.
func (s *secretUsers) update(ctx context.Context) error {
	secret, err := s.pod.Dirs.ReadUsers()
	if err != nil {
		return err
	}
	var refused error
	if own := s.applied[podconfig.BrokerUser]; secret[podconfig.BrokerUser] != own {
		// The running brokers use their old password, so it must stay.
		secret[podconfig.BrokerUser] = own
		refused = errOwnPasswordChanged
	}
	// A user who is back in the Secret no longer counts as removed.
	maps.DeleteFunc(s.removed, func(name string, _ bool) bool { return secret[name] != "" })
	recheckIsDue := len(s.removed) > 0 && time.Since(s.checkedAt) >= recheckInterval
	if maps.Equal(secret, s.applied) && !recheckIsDue {
		return refused
	}
	err = s.withZooKeeper(ctx, func(ctx context.Context, zk *zkmeta.Client) error {
		applyErr := s.apply(ctx, zk, secret)
		recheckErr := s.recheck(ctx, zk)
		return errors.Join(applyErr, recheckErr)
	})
	return errors.Join(refused, err)
}

// apply deletes the users that have left the Secret, and sets the passwords that have changed.
func (s *secretUsers) apply(ctx context.Context, zk *zkmeta.Client, secret map[string]string) error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(s.applied)) {
		if _, stays := secret[name]; !stays {
			errs = append(errs, s.delete(ctx, zk, name))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(secret)) {
		if secret[name] == s.applied[name] {
			continue
		}
		if err := s.owned(zk).Set(ctx, name, secret[name]); err != nil {
			errs = append(errs, fmt.Errorf("set the password of user %q: %w", name, err))
			continue
		}
		s.applied[name] = secret[name]
		s.logger.Info("set a password from the Secret", "user", name)
	}
	return errors.Join(errs...)
}

// recheck deletes the removed users that another pod has made again.
func (s *secretUsers) recheck(ctx context.Context, zk *zkmeta.Client) error {
	stored, err := s.owned(zk).Names(ctx)
	for _, name := range stored {
		if s.removed[name] {
			err = errors.Join(err, s.delete(ctx, zk, name))
		}
	}
	if err == nil {
		s.checkedAt = time.Now()
	}
	return err
}

func (s *secretUsers) delete(ctx context.Context, zk *zkmeta.Client, name string) error {
	// This deletes the user only if it is marked as created from the Secret, or still has the password that this pod has stored.
	deleted, err := s.owned(zk).Delete(ctx, name, s.applied[name])
	if err != nil {
		return err
	}
	delete(s.applied, name)
	s.removed[name] = true
	if deleted { // another pod may have been first
		s.logger.Info("deleted a user who has left the Secret", "user", name)
	}
	return nil
}

// checkOwnPassword fails if other brokers run with another password, because storing this one would lock them out.
func (s *secretUsers) checkOwnPassword(ctx context.Context, zk *zkmeta.Client, password string) error {
	// Read the registrations before the password. A broker stores its password before it registers, so the password of
	// each broker that is found here is stored already.
	live, malformed, err := zk.Brokers.List(ctx, nil)
	if err != nil {
		return err
	}
	isOtherBroker := func(b zkmeta.LiveBroker) bool { return int(b.ID) != s.pod.BrokerID() }
	othersMayRun := len(malformed) > 0 || slices.ContainsFunc(live, isOtherBroker) // a malformed registration may be another broker's
	if !othersMayRun {
		return nil
	}
	changed, err := users.New(zk.Configs).HasOtherPassword(ctx, podconfig.BrokerUser, password)
	if err != nil {
		return err
	}
	if changed {
		return errOwnPasswordChanged
	}
	return nil
}

// warnOfOtherSuperUsers logs the super users that have a password but are not in the Secret. It cannot delete them: they
// lack the mark of the Secret, so somebody may have created them by hand.
func (s *secretUsers) warnOfOtherSuperUsers(ctx context.Context, zk *zkmeta.Client, secret map[string]string) error {
	all, err := users.New(zk.Configs).All(ctx)
	super := strings.Split(s.pod.Spec.Properties["super.users"], ";")
	for _, user := range all {
		if secret[user.Name] == "" && slices.Contains(super, "User:"+user.Name) {
			s.logger.Warn("a super user who is not in the Secret has a password; "+
				"if that is not intended, run gracchus user delete", "user", user.Name)
		}
	}
	return err
}

// owned gives access to the users that were created from the Secret of this Helm release. Several Helm releases can share a
// cluster, so each marks its users with its first broker id. The release's name would not do: it can change if a backup is
// restored elsewhere. Configs.Offline allows writes while the cluster has no controller.
func (s *secretUsers) owned(zk *zkmeta.Client) users.Owned {
	return users.New(zk.Configs.Offline()).OwnedBy(fmt.Sprint("gracchus-chart-", s.pod.Spec.FirstBrokerID))
}

func (s *secretUsers) withZooKeeper(ctx context.Context, use func(context.Context, *zkmeta.Client) error) error {
	settings, _, err := config.Load(s.pod.Dirs.ServerProperties(), nil)
	if err != nil {
		return err
	}
	const timeout = 10 * time.Minute // a Secret can have thousands of users
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return offline.WithCluster(ctx, settings, cmdline.ErrorLog(), func(zk *zkmeta.Client) error { return use(ctx, zk) })
}
