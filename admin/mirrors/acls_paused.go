package mirrors

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// A switch "pauses" the copy of ACLs: it replaces the mirror's setting by a note. The copy may go on when all topics of the source
// follow again. It never resumes by itself, only by a command, because resuming removes the ACLs that the operator has added here
// meanwhile.

func pauseACLs(ctx context.Context, client *kgo.Client, mirror string) error {
	note := admin.Property{Name: mirrorconfig.Note(mirror, mirrorconfig.ACLsNote), Value: mirrorconfig.ACLsPaused}
	return alterMirrors(ctx, client, []admin.Property{note}, []string{mirrorconfig.Setting(mirror, mirrorconfig.ACLs)})
}

// ResumeACLs turns a mirror's paused copy of ACLs on again. The controller refuses that while a topic of the source is promoted.
func (f *Follow) ResumeACLs(ctx context.Context, mirror string) error {
	settings := map[string]string{mirrorconfig.ACLs: "true"} // when it stores this setting, the controller drops the note
	return Poll(ctx, After(f.Patience), func() error { return Store(ctx, f.Client, mirror, nil, settings) })
}

// ForgetPausedACLs turns a mirror's paused copy of ACLs off for good.
func ForgetPausedACLs(ctx context.Context, client *kgo.Client, mirror string) error {
	return alterMirrors(ctx, client, nil, []string{mirrorconfig.Note(mirror, mirrorconfig.ACLsNote)})
}

// pausedCopyOf returns the status of the ACL copy for a mirror's source, if no mirror copies those ACLs now.
func pausedCopyOf(mirror string, stored *mirrorstatus.Stored) (c ACLCopy) {
	defined := mirrorconfig.Parse(stored.Settings)
	hasSameSource := func(other string) bool {
		return defined[other] != nil && defined[other].ClusterID == defined[mirror].ClusterID
	}
	for name, m := range defined {
		if m.ACLsPaused && hasSameSource(name) {
			c.PausedMirror = name
		}
	}
	for _, t := range stored.Topics {
		if hasSameSource(t.Mirror) && mirrorconfig.State(t.State).IsSwitched() {
			c.switched = true
		}
	}
	return c
}

// MayResume reports whether the copy is paused, although no topic of the source is promoted here.
func (c ACLCopy) MayResume() bool { return c.PausedMirror != "" && !c.switched }

// ACLsLeftPaused returns an obstacle if the mirror is a standby whose ACLs could follow again, but do not.
func (m *Mirror) ACLsLeftPaused() (all Obstacles) {
	if m.ACLs.MayResume() && len(m.NamesIf(needsSource)) > 0 {
		all.add("the ACLs", "a switch has paused their copy, but no topic is promoted; gracchus mirror follow %s turns it on again", m.Name)
	}
	return all
}

// ACLRemark says that the mirror copies no ACLs, if that is as it should be. Otherwise it returns "".
func (m *Mirror) ACLRemark() string {
	switch {
	case m.ACLs.Mirror != "", len(m.ACLsLeftPaused()) > 0:
		return ""
	case m.ACLs.PausedMirror != "":
		return "Mirror " + m.Name + " copies no ACLs since a switch. They follow again when no topic of its source is promoted here, " +
			"with gracchus mirror follow."
	}
	return "Mirror " + m.Name + " copies no ACLs."
}
