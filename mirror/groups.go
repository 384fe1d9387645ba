package mirror

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file has the part of a round that copies the source's groups. A round calls beginRound and finishRound. The other functions
// here are steps of finishRound.
//
// A "job" (groupJob) copies one group in one round. The mirror keeps the copied offsets from expiring while the source has the group.

// parallelCommits is how many groups wait for their commits at a time.
const parallelCommits = 64

type offsets = map[protocol.TopicPartition]source.Offset

// groupSync copies the offsets and settings of the source's groups and queues, once in each round. Each broker copies only the
// groups that it coordinates. It therefore sends no commit requests to other brokers, and needs no ACLs for that.
type groupSync struct {
	cfg              *Config
	client           *source.Client
	topics           *groupTopics  // caches the mirror states of the topics here for one round
	groupsWithCopies []*localGroup // the groups with copied offsets or settings, as they were when this round began
	absent           absences      // since when the source no longer lists such a group
	searchDeniedAt   time.Time     // when the source last refused to name the queues that have settings, but never had a member

	// These are true for a group if the round has compared all its offsets. While a group is not compared, its consumers may move to
	// this cluster and make progress unnoticed. So the next round that compares it takes care not to set that progress back.
	comparedThisRound, comparedLastRound map[string]bool
}

// beginRound does the part of a round that needs no source. If the round ends there, it counts as having compared no group.
func (s *groupSync) beginRound(ctx context.Context, r *mirrorstatus.Round) {
	s.comparedLastRound = s.comparedThisRound
	s.comparedThisRound = map[string]bool{}
	// This sets s.topics and s.groupsWithCopies. At the end of a drill, it also resets the groups' offsets.
	s.applyTopicStates(ctx, r)
}

// finishRound does the part of a round that reads the source: it copies the groups, and adds their status to r. If it cannot list
// all groups, or cannot check the topics in a drill, it still copies what it can, and returns the error at the end.
func (s *groupSync) finishRound(ctx context.Context, m *mirrorconfig.Mirror, metadata *source.Metadata, r *mirrorstatus.Round) error {
	sourceGroups, listErr := s.listAndForgetAbsent(ctx, m, metadata, r)
	if !s.cfg.View.HasTopic(protocol.ConsumerOffsetsTopic) && len(sourceGroups) > 0 {
		if err := s.cfg.CreateInternalTopic(ctx, protocol.ConsumerOffsetsTopic); err != nil {
			return fmt.Errorf("create %s: %w", protocol.ConsumerOffsetsTopic, err)
		}
		return nil // the groups have no coordinators here yet, so a later round copies them
	}
	jobs, usedTopics, err := s.prepareJobs(ctx, m, sourceGroups, r)
	if err != nil {
		return err
	}
	// The jobs need to know up to which offset each partition has the source's records. For the topics in the state Following, the
	// leaders here report that offset. For the topics in a drill, readEndsBeforeDrill finds it.
	following, err := s.withoutReplaced(ctx, s.topics.inState(mirrorconfig.Following, usedTopics))
	if err != nil {
		return err
	}
	reports := s.cfg.askLeaders(ctx, following)
	endsBeforeDrill, drillErr := s.readEndsBeforeDrill(ctx, s.topics.inState(mirrorconfig.Drill, usedTopics))
	s.runJobs(ctx, jobs, reports, endsBeforeDrill, r)
	if listErr != nil {
		return listErr
	}
	return drillErr
}

// listAndForgetAbsent lists the source's groups. A complete list shows which groups the source has deleted. The mirror then stops
// keeping their offsets here from expiring. Even with an error, the returned groups can be copied.
func (s *groupSync) listAndForgetAbsent(
	ctx context.Context, m *mirrorconfig.Mirror, metadata *source.Metadata, r *mirrorstatus.Round,
) ([]source.Group, error) {
	sourceGroups, err := s.list(ctx, m, r)
	if err != nil {
		return sourceGroups, err
	}
	if err := metadata.CheckCoordinators(); err != nil { // the source silently leaves out the groups that have no coordinator
		return sourceGroups, err
	}
	return sourceGroups, s.forgetAbsent(ctx, sourceGroups)
}

// prepareJobs returns a job for each group that this broker has to compare, and the topics in which the groups have offsets. It
// loads the states of those topics into s.topics.
func (s *groupSync) prepareJobs(
	ctx context.Context, m *mirrorconfig.Mirror, sourceGroups []source.Group, r *mirrorstatus.Round,
) (jobs []*groupJob, usedTopics []string, _ error) {
	jobs = s.readSource(ctx, sourceGroups)
	for _, g := range jobs {
		usedTopics = append(usedTopics, g.allTopics()...)
		if !g.isUnlisted { // a name under which the source has only settings does not count as a group
			r.GroupsChecked++
		}
	}
	if err := s.topics.load(ctx, usedTopics); err != nil {
		return nil, nil, err
	}
	// Only its offsets show which topics a queue reads. Keep a queue without offsets only if it might later read a mirrored topic.
	jobs = slices.DeleteFunc(jobs, func(g *groupJob) bool { return g.isQueueWithoutSourceOffsets() && !g.mightConsumeMirroredTopic(m) })
	if err := s.readStreams(ctx, m, jobs); err != nil { // adds topologies and settings to the jobs of Kafka Streams groups
		return nil, nil, err
	}
	return jobs, usedTopics, nil
}

// runJobs copies the groups in parallel. It adds to r the status of each group that is mirrored or has an error.
func (s *groupSync) runJobs(ctx context.Context, jobs []*groupJob, reports leaderReports, endsBeforeDrill logEnds, r *mirrorstatus.Round) {
	var commits errgroup.Group
	commits.SetLimit(parallelCommits)
	for _, g := range jobs {
		commits.Go(func() error {
			err := g.copyOffsetsAndSettings(ctx, reports, endsBeforeDrill)
			if g.Error == "" { // keep an earlier error, such as one from reading the source
				g.Error = errorText(err)
			}
			return nil
		})
	}
	_ = commits.Wait() // each job has its own error
	for _, g := range jobs {
		// g.Behind lists the topics whose offsets had to wait, because the records up to them have not arrived here yet.
		s.comparedThisRound[g.Name] = g.Error == "" && len(g.Behind) == 0
		if g.Error != "" || g.hasAnythingToCopy() {
			r.Groups = append(r.Groups, g.Group)
		}
	}
}

// withoutReplaced returns the topics that the source has neither deleted nor replaced by a new topic of the same name. Committed offsets
// carry no topic id, so they could belong to a replacement that the leaders here have not noticed yet. Read the offsets first, and
// call withoutReplaced afterwards: if the original topic still exists then, the offsets belong to it.
func (s *groupSync) withoutReplaced(ctx context.Context, topics []string) ([]string, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	metadata, err := s.client.Metadata(ctx, topics)
	if err != nil {
		return nil, err
	}
	view := s.cfg.View.Snapshot()
	return slices.DeleteFunc(slices.Clone(topics), func(name string) bool {
		sourceTopic, atSource := metadata.Topics[name]
		localTopic, exists := view.Topic(name)
		return !atSource || !exists || sourceTopic.Err != nil || !sourceTopic.IsOriginalOf(localTopic.ID)
	}), nil
}
