package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// awaitStart waits until all topics follow, so that the user learns at once of a problem such as a missing permission. A large
// mirror can take longer than timeout. awaitStart then fails, but the mirror goes on. Otherwise it prints the result and warnings.
func (n *creation) awaitStart(ctx context.Context, cl *kgo.Client, timeout time.Duration) error {
	m, err := n.awaitFollowing(ctx, cl, timeout)
	if err != nil {
		return failure(n.cmd, "mirror "+n.name+" is stored and keeps trying, but not everything follows yet", err)
	}
	following := m.Names(mirrorconfig.Following)
	say(n.cmd, "mirror %s copies %s: %s", n.name, text.Count(len(following), "topic"), cmp.Or(text.List(following, maxListedNames), "none"))
	// Without arguments, this lists all topics that do not follow.
	warn(n.cmd, m.NotFollowingExcept().Lines()...)
	if m.GroupsListed > 0 { // the source has groups to copy
		n.warnOfStreams(ctx, cl, timeout)
	}
	if hasGroupPattern := n.groups != ""; hasGroupPattern && m.GroupsListed == 0 { // --groups matches no group
		warn(n.cmd, noGroups)
	}
	n.warnOfCopiedRetention()
	if n.replicas < 0 && len(following) > 0 { // without --replication-factor, the brokers' default applies
		n.warnOfOneReplica(ctx, cl, following[0])
	}
	return nil
}

// awaitFollowing polls until everything follows, or only problems are left that need an operator. It returns those as the error.
func (n *creation) awaitFollowing(ctx context.Context, cl *kgo.Client, timeout time.Duration) (m *mirrors.Mirror, err error) {
	err = mirrors.Poll(ctx, mirrors.After(timeout), func() (err error) {
		m, err = mirrors.Refresh(ctx, cl, n.name)
		if err != nil {
			return err
		}
		obstacles := startObstacles(m)
		needOperator := obstacles.Lasting()
		if len(obstacles) > len(needOperator) {
			return obstacles // some may go away by themselves, so Poll tries again
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return m, startObstacles(m).Err()
}

// startObstacles returns why something does not follow yet. Skipped and conflicting topics do not count, and only get a warning.
func startObstacles(m *mirrors.Mirror) mirrors.Obstacles {
	return slices.Concat(m.NotCompared(), m.NotFollowingExcept(mirrorstatus.Skipped, mirrorstatus.Conflict), m.ACLProblems())
}

const noGroups = "the source lists no matching group; if it has some, check --groups, and that the mirror's user may describe them"

// warnOfStreams warns of Kafka Streams applications that could not continue in this cluster. The brokers find these when they
// copy the offsets of the groups. warnOfStreams polls until they have looked at each group, because the coordinators of a new
// cluster may still be loading.
func (n *creation) warnOfStreams(ctx context.Context, cl *kgo.Client, timeout time.Duration) {
	var notes []string
	err := mirrors.Poll(ctx, mirrors.After(timeout), func() error {
		m, err := mirrors.Refresh(ctx, cl, n.name)
		if err != nil {
			return err
		}
		notes = m.StreamsNotes()
		if m.GroupsUnchecked > 0 {
			return fmt.Errorf("no coordinator here has looked at %s yet", text.Count(m.GroupsUnchecked, "group"))
		}
		return nil
	})
	warn(n.cmd, notes...)
	if err != nil {
		warn(n.cmd, "not all groups are checked: "+err.Error())
	}
}

// warnOfCopiedRetention warns if the user has set only one of retention.ms and retention.bytes, because the source's value of
// the other still applies.
func (n *creation) warnOfCopiedRetention() {
	for _, name := range mirrorconfig.RetentionSettings() {
		_, given := n.settings[mirrorconfig.ConfigPrefix+name]
		if !given && n.ownRetention() {
			warn(n.cmd, fmt.Sprintf("the source's %s also deletes records here; --config %s=-1 turns that off", name, name))
		}
	}
}

// warnOfOneReplica warns if the copies have one replica although the cluster has several brokers. topic is any one of the copies.
func (n *creation) warnOfOneReplica(ctx context.Context, cl *kgo.Client, topic string) {
	own, err := kadm.NewClient(cl).Metadata(ctx, topic)
	if err == nil && len(own.Brokers) > 1 && own.Topics[topic].Partitions.NumReplicas() == 1 {
		warn(n.cmd, "the topics have one replica, because default.replication.factor is 1; add more with gracchus topic alter, "+
			"and for new topics with -r")
	}
}
