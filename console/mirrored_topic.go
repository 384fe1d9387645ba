package console

import (
	"context"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// mirroredTopic has the mirror that a topic belongs to, and the topic's state in it. Both fields are empty for other topics.
type mirroredTopic struct {
	Mirror string
	State  mirrorconfig.State
}

func newMirroredTopic(values admin.ConfigValues) mirroredTopic {
	return mirroredTopic{values[mirrorconfig.TopicMirror].Text(), mirrorconfig.State(values[mirrorconfig.TopicState].Text())}
}

// note returns a text for the user that says what the mirror does to the topic. It is empty for an ordinary topic.
func (t mirroredTopic) note(topic string) string {
	switch t.State {
	case mirrorconfig.NoState, mirrorconfig.Promoted: // a promoted topic was a copy, and is an ordinary topic now
		return ""
	case mirrorconfig.Fenced:
		return "This topic is fenced: it takes no writes, because another cluster takes over. If you have given up that switch, run " +
			"gracchus config alter topic " + topic + " --delete-config " + mirrorconfig.TopicState + "."
	case mirrorconfig.Drill: // a trial fail-over
		return "This topic is in a drill: it takes writes, and copies nothing. The end of the drill discards those writes."
	case mirrorconfig.Following:
		return "This topic follows another cluster. It gets its records, its partitions and some settings from there, and takes no writes."
	}
	return "This topic is " + string(t.State) + ". It copies nothing, and takes no writes."
}

// locks reports whether the console leaves a setting to the mirror. While the topic is a copy, that holds for the mirror's own settings,
// and for those that it copies from the other cluster.
func (t mirroredTopic) locks(name string) bool {
	return t.State.IsCopy() && (mirrorconfig.IsTopicSetting(name) || slices.Contains(mirrorconfig.CopiedSettings(), name))
}

// mirrorState returns the mirror state of a topic. It asks the broker, unless the page has read the topic's settings already
// (r.mirrored). It waits only briefly, because the broker reads settings from ZooKeeper, and the pages that show messages should
// work while ZooKeeper is down.
func mirrorState(r *request, topic string) mirrorconfig.State {
	if r.mirrored != nil {
		return r.mirrored.State
	}
	ctx, cancel := context.WithTimeout(r.Context(), 500*time.Millisecond)
	defer cancel()
	// After an error the topic counts as ordinary. The broker still refuses the actions that its real state forbids.
	values, _ := admin.TopicResource(topic).Describe(ctx, r.ownBroker())
	return newMirroredTopic(values).State
}
