package console

import (
	"context"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// mirroredTopic says what a topic has to do with a mirror. It is empty for other topics.
type mirroredTopic struct {
	Mirror string
	State  mirrorconfig.State
}

func newMirroredTopic(values admin.ConfigValues) mirroredTopic {
	return mirroredTopic{values[mirrorconfig.TopicMirror].Text(), mirrorconfig.State(values[mirrorconfig.TopicState].Text())}
}

// note says what the mirror does to the topic. It is empty for an ordinary one.
func (t mirroredTopic) note(topic string) string {
	switch t.State {
	case mirrorconfig.NoState, mirrorconfig.Promoted:
		return ""
	case mirrorconfig.Fenced:
		return "This topic is fenced: it takes no writes, because another cluster takes over. If you have given up that switch, run " +
			"gracchus config alter topic " + topic + " --delete-config " + mirrorconfig.TopicState + "."
	case mirrorconfig.Drill:
		return "This topic is in a drill: it takes writes, and copies nothing. The end of the drill discards those writes."
	case mirrorconfig.Following:
		return "This topic follows another cluster. It gets its records, its partitions and some settings from there, and takes no writes."
	}
	return "This topic is " + string(t.State) + ". It copies nothing, and takes no writes."
}

// locks reports whether a setting is left to the mirror.
func (t mirroredTopic) locks(name string) bool {
	return t.State.IsCopy() && (mirrorconfig.IsTopicSetting(name) || slices.Contains(mirrorconfig.CopiedSettings(), name))
}

// mirrorState returns the state of a topic, unless the page has read it. It waits only briefly, because the settings need ZooKeeper, and the pages
// of messages do not.
func mirrorState(r *request, topic string) mirrorconfig.State {
	if r.mirrored != nil {
		return r.mirrored.State
	}
	ctx, cancel := context.WithTimeout(r.Context(), 500*time.Millisecond)
	defer cancel()
	values, _ := admin.TopicResource(topic).Describe(ctx, r.ownBroker()) // without them, the broker refuses the action
	return newMirroredTopic(values).State
}
