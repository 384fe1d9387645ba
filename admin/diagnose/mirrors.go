package diagnose

import (
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// Mirror has what is wrong with a mirror. Each line in the lists names a subject, such as a partition, and the reason.
type Mirror struct {
	Name        string
	Lag         string   // sentences about the whole mirror; may be empty
	Unreachable []string // why brokers cannot compare this cluster with the source
	Stopped     []string // the topics and partitions that need an operator
	Waiting     []string // the partitions and groups that do not follow now
	Lacking     []string // where the source has records that a promoted topic lacks
}

// Problems returns one problem for each line in the lists. It appends m.Lag to the text of the first problem.
func (m Mirror) Problems() (all []Problem) {
	add := func(level Level, check Check, lines []string, do string) {
		for _, line := range lines {
			all = append(all, Problem{
				Level: level,
				Check: check,
				What:  fmt.Sprintf("Mirror %s, %s.", m.Name, strings.TrimSuffix(line, ".")),
				Do:    do,
			})
		}
	}
	describe := "gracchus mirror describe " + m.Name + " shows all partitions."
	add(Failure, CheckMirrorSource, m.Unreachable, "Remove that cause. If the source is lost, run gracchus mirror failover "+m.Name+".")
	add(Failure, CheckMirrorStopped, m.Stopped, describe)
	add(Warning, CheckMirrorWaiting, m.Waiting, describe)
	add(Failure, CheckMirrorLacking, m.Lacking,
		"Move the producers, and copy those records by hand. gracchus mirror delete "+m.Name+" ends this check. "+
			"If the switch was only a test, run gracchus mirror follow "+m.Name+" --discard instead.")
	if len(all) > 0 && m.Lag != "" {
		all[0].What += " " + m.Lag
	}
	return all
}

// MirrorsUnknown is the problem of a cluster with mirrors whose controller does not report on them.
func MirrorsUnknown(err error) []Problem {
	return []Problem{{
		Level: Failure,
		Check: CheckMirrorSource,
		What:  fmt.Sprintf("The mirrors may not work: %v.", err),
		Do:    "Remove that cause.",
	}}
}

// MirrorsBeforeKafka returns what would go wrong with the topics of mirrors if Kafka replaced the brokers. following has the
// topics that follow a source or are fenced.
func MirrorsBeforeKafka(following, promoted []string) (all []Problem) {
	const listed = 10 // the most topics that one problem names
	if len(following) > 0 {
		all = append(all, Problem{
			Level: Failure,
			Check: CheckMirrorTopics,
			What: "These topics follow another cluster, or are fenced: " + text.List(following, listed) +
				". Kafka would not copy them, and would take writes.",
			Do: "Switch them with gracchus mirror promote or failover. Replace a fence by an ACL.",
		})
	}
	if len(promoted) > 0 {
		all = append(all, Problem{
			Level: Warning,
			Check: CheckMirrorTopics,
			What:  "These topics have settings of a mirror, which Kafka does not know: " + text.List(promoted, listed) + ".",
			Do:    "Run gracchus mirror delete, and then gracchus config alter topic NAME --delete-config gracchus.mirror.state.",
		})
	}
	return all
}
