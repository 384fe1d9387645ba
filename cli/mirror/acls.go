package mirror

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// aclQuestions is a step of "gracchus mirror create". If --acls turns the copying of ACLs on, it prints the changes that would
// take rights away in this cluster, and returns the sentences with which to ask for the user's consent. old is the mirror as it
// was before the command, which can be repeated to change a mirror.
func (n *creation) aclQuestions(ctx context.Context, cl *kgo.Client, old *mirrors.Mirror) (questions []string, _ error) {
	copiedBefore := old.ACLs.Mirror == n.name // ACLs.Mirror names the one mirror that copies the source's ACLs, or is ""
	wantsCopy := n.acls
	if copiedBefore && !wantsCopy {
		warn(n.cmd, "without --acls, the mirror stops copying ACLs")
	}
	if turnsCopyOn := wantsCopy && !copiedBefore; !turnsCopyOn {
		return nil, nil
	}
	preview, err := mirrors.PreviewACLs(ctx, cl, n.name)
	if err != nil {
		return nil, err
	}
	return showACLChanges(n.cmd, preview), nil
}

// showACLChanges prints the changes of a preview, and returns the sentences with which to ask for the user's consent.
func showACLChanges(cmd *cobra.Command, preview mirrorstatus.ACLPreview) (questions []string) {
	show := func(verb string, acls []string, question string) {
		for _, acl := range acls {
			say(cmd, "%s: %s", verb, acl)
		}
		if len(acls) > 0 {
			questions = append(questions, fmt.Sprintf(question, text.Count(len(acls), "ACL")))
		}
	}
	show("to remove", preview.Removed, "The mirror removes %s that only this cluster has.")
	show("to add", preview.Restricting, "The source has %s that may also restrict you and the brokers, except for super.users.")
	return questions
}

// resumeACLs is a step of "gracchus mirror follow". It turns the copying of ACLs on again if a switch has paused it, and no topic
// of the source is promoted any more. If it stays off, the user gets a warning. The topics follow anyway, so that is no failure.
func (f following) resumeACLs(ctx context.Context, m *mirrors.Mirror, plan *mirrors.FollowPlan) {
	name := m.ACLs.PausedMirror
	if name == "" {
		if m.ACLs.Mirror == "" && len(plan.Promoted) > 0 { // a switch before the stored format 13 has left no note of a pause
			warn(f.cmd, "the mirror copies no ACLs; if it had --acls before its switch, repeat gracchus mirror create")
		}
		return
	}
	if !m.ACLs.MayResume() {
		warn(f.cmd, m.ACLRemark())
		return
	}
	if err := f.askAndResumeACLs(ctx, name); err != nil {
		warn(f.cmd, "mirror "+name+" still copies no ACLs: "+err.Error())
		return
	}
	fmt.Fprintf(f.cmd.ErrOrStderr(), "Mirror %s copies the ACLs again.\n", name)
}

func (f following) askAndResumeACLs(ctx context.Context, mirror string) error {
	preview, err := mirrors.PreviewACLs(ctx, f.Client, mirror)
	if err != nil {
		return err
	}
	if preview.AddsFence {
		return errors.New("a new ACL of the source denies all users Write on a topic, as a fence does; " +
			"remove it there and repeat the command, or repeat gracchus mirror create with --acls to copy it")
	}
	if questions := showACLChanges(f.cmd, preview); len(questions) > 0 {
		if err := cmdline.Agree(f.cmd, "%s Copy the ACLs again?", strings.Join(questions, " ")); err != nil {
			return err
		}
	}
	return f.ResumeACLs(ctx, mirror)
}

// warnOfACLs is called before a switch. It warns of anything that keeps the ACLs from being up to date. It also warns that the
// switch ends their copying.
func warnOfACLs(cmd *cobra.Command, m *mirrors.Mirror) {
	warn(cmd, m.ACLsLeftPaused().Lines()...)
	if m.ACLs.Mirror != "" {
		warn(cmd, m.ACLProblems().Lines()...)
		warn(cmd, "with this switch, mirror "+m.ACLs.Mirror+" stops copying the ACLs of all topics, groups and transactional ids")
	}
}
