package mirror

import (
	"context"
	"fmt"
	"log/slog"
	"maps"

	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// topicSync makes the topics of this cluster follow those of the source. It runs on the broker that is the controller.
type topicSync struct {
	cfg        *Config
	client     *source.Client
	logger     *slog.Logger
	settled    settledTopics // the topics that had no problem last time; to save work, each round compares only a few of them
	isPrepared bool          // prepareCluster has succeeded
}

// runRound compares the topics of both clusters, applies the differences, and fills in the report r. metadata
// is the source's. grown is true if topics or partitions were created.
//
// A normal round skips most settled topics, and reports the source's end offsets only for promoted topics. If refresh is set, the
// round compares all topics, and reports the end offsets of all the mirror's topics.
func (s *topicSync) runRound(
	ctx context.Context, m *mirrorconfig.Mirror, metadata *source.Metadata, refresh bool, r *mirrorstatus.Round,
) (grown bool, _ error) {
	if refresh {
		s.settled = settledTopics{}
	}
	skipped := s.settled.beginRound(m, metadata, s.cfg.View.Snapshot())
	there := s.describeSource(ctx, m, metadata, skipped)
	// Read this cluster after the source, because a switch may happen while the source is slow to respond.
	here, err := s.cfg.describeTopics(ctx, skipped)
	if err != nil {
		return false, err
	}
	plan := compare.Topics(m, there, here)
	// Copied batches keep the source's producer ids. So before any batch is copied, this cluster must move on to a range of ids
	// that cannot clash with them. s.create does that for new topics. This call covers existing topics that begin to follow.
	anyTopicFollows := plan.Follows
	if anyTopicFollows && !s.isPrepared {
		if err := s.prepareCluster(ctx); err != nil {
			return false, err
		}
	}
	// Copied batches keep the source's leader epochs, so the epochs here must stay above those.
	if err := s.cfg.Controller.RaiseLeaderEpochs(ctx, plan.RaiseEpochs); err != nil {
		return false, fmt.Errorf("raise leader epochs: %w", err)
	}
	s.configure(ctx, plan)
	expanded := s.expand(ctx, plan)
	created := s.create(ctx, m, plan)
	grown = expanded+created > 0
	s.settled.add(here, plan.Problems)

	r.Problems = plan.Problems
	r.AllNames = true
	r.SourceEnds, err = s.client.Ends(ctx, topicsForSourceEnds(m, here, refresh))
	return grown, err
}

// topicsForSourceEnds selects the topics whose end offsets at the source are reported. For a promoted topic, those offsets show
// whether the source has records that were never copied.
func topicsForSourceEnds(m *mirrorconfig.Mirror, here map[string]compare.LocalTopic, refresh bool) map[string]source.Watched {
	selected := map[string]source.Watched{}
	for name, t := range here {
		promoted := mirrorconfig.StateOf(t.Settings) == mirrorconfig.Promoted
		if t.Settings[mirrorconfig.TopicMirror] == m.Name && (refresh || promoted) {
			copiedEnds := mirrorconfig.Ends(t.Settings) // the offsets at which the copy has ended; a promotion stores them
			selected[name] = source.Watched{ID: t.ID, Epochs: t.Epochs, CopiedEnds: copiedEnds}
		}
	}
	return selected
}

// describeSource returns the source's topics that match the mirror's pattern, or that already have a copy here. A copy goes on
// following when the pattern changes.
func (s *topicSync) describeSource(
	ctx context.Context, m *mirrorconfig.Mirror, metadata *source.Metadata, skipped map[string]bool,
) map[string]compare.Original {
	var names []string
	view := s.cfg.View.Snapshot()
	for name, t := range metadata.Topics {
		own, exists := view.Topic(name)
		hasCopy := exists && t.IsOriginalOf(own.ID) // a copy has the topic id of its original
		if !skipped[name] && (hasCopy || m.Topics.MatchesTopic(name)) {
			names = append(names, name)
		}
	}
	all := make(map[string]compare.Original, len(names))
	for name, settings := range s.client.Settings(ctx, names) {
		t := metadata.Topics[name]
		all[name] = compare.Original{Topic: t, Settings: settings, Reserved: s.cfg.isReserved(name, t)}
	}
	return all
}

// isReserved reports whether the brokers of either cluster use a topic of this name for their own data.
func (c *Config) isReserved(name string, t source.Topic) bool {
	reporter := c.Settings.Broker().CruiseControl // writes metrics to a topic; nil if it is off
	return t.Internal || protocol.IsOwnTopic(name) || (reporter != nil && reporter.Topic == name)
}

// configure gives the copies the planned settings. Like expand and create, it adds its failures to plan.Problems.
func (s *topicSync) configure(ctx context.Context, plan *compare.Plan) {
	for name, values := range plan.Configure {
		err := s.cfg.Topics.ConfigureMirrored(ctx, name, mirrorconfig.Following, func(own map[string]string) error {
			maps.Copy(own, values)
			return nil
		})
		if err != nil {
			plan.Report(name, fmt.Errorf("its settings do not follow: %w", err))
		}
	}
}

// expand adds the planned partitions, and returns the number of topics that it has expanded.
func (s *topicSync) expand(ctx context.Context, plan *compare.Plan) (n int) {
	var requests []topics.CreatePartitionsRequest
	for name, count := range plan.Expand {
		requests = append(requests, topics.CreatePartitionsRequest{Name: name, Count: count, ForMirror: true})
	}
	const validateOnly = false
	for i, err := range s.cfg.Topics.CreatePartitions(ctx, requests, creationTimeout, validateOnly) {
		if err != nil {
			plan.Report(requests[i].Name, fmt.Errorf("its new partitions cannot be created here: %w", err))
			continue
		}
		n++
		s.logger.Info("added the partitions that a topic has got at the source", "topic", requests[i].Name, "partitions", requests[i].Count)
	}
	return n
}
