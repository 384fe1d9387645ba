package mirrors

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// AddIgnoredTopics adds to m.Problems the topics that a controller of an earlier release leaves out without reporting them. Such a
// controller begins no copy of a topic whose name begins with "__". With a current controller, AddIgnoredTopics sends no request.
func (m *Mirror) AddIgnoredTopics(ctx context.Context, client *kgo.Client) {
	if !m.skipsUnderscoreTopics || m.EarlierRules || m.Settings[mirrorconfig.Topics] == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	source, _, err := Probe(ctx, client, m.Name) // asks the brokers to list the source's topics
	if err != nil {                              // the names are unknown, so one problem stands for all of them
		source.Topics = nil
		m.addIgnored("__*")
	}
	pattern, _ := mirrorconfig.ParsePattern(m.Settings[mirrorconfig.Topics]) // it is valid, because the controller uses it
	for _, name := range source.Topics {
		reported := slices.ContainsFunc(m.Problems, func(p mirrorstatus.Problem) bool { return p.Topic == name })
		alreadyCopied := m.Has(name)
		if mirrorconfig.IsSystemName(name) && pattern.MatchesTopic(name) && !alreadyCopied && !reported {
			m.addIgnored(name)
		}
	}
}

func (m *Mirror) addIgnored(topic string) {
	m.Problems = append(m.Problems, mirrorstatus.Problem{
		Topic:  topic,
		State:  mirrorstatus.Skipped,
		Reason: "the controller has an earlier release, which copies no topic that begins with __; upgrade that broker",
	})
}
