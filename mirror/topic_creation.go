package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/cluster/producerid"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/protocol"
)

const (
	// creationsPerStep is how many topics are created before the mirror's pattern is read again. A switch to this cluster clears
	// the pattern, so this bounds how many topics can still be created afterwards.
	creationsPerStep = 100
	creationTimeout  = 30 * time.Second
)

// create creates the planned topics, and returns how many it has created. It adds its failures to plan.Problems.
func (s *topicSync) create(ctx context.Context, m *mirrorconfig.Mirror, plan *compare.Plan) (n int) {
	for step := range slices.Chunk(plan.Create, creationsPerStep) {
		requests := s.createRequests(ctx, m, plan, step)
		const validateOnly = false
		for _, result := range s.cfg.Topics.Create(ctx, requests, creationTimeout, validateOnly) {
			if result.Err != nil {
				plan.Report(result.Name, fmt.Errorf("it cannot be created here: %w", result.Err))
				continue
			}
			n++
			s.logger.Info("created a topic that follows the source",
				"topic", result.Name, "partitions", result.Partitions, "replicas", result.ReplicationFactor)
		}
	}
	return n
}

// errLeftovers delays the creation of a topic while queues still have state for a deleted topic with the same id.
var errLeftovers = errors.New("the positions of queues in an earlier copy are still being deleted")

// createRequests returns the requests for those of the topics that can be created now. It adds the obstacles to plan.Problems.
func (s *topicSync) createRequests(
	ctx context.Context, m *mirrorconfig.Mirror, plan *compare.Plan, newTopics []compare.NewTopic,
) (requests []topics.CreateRequest) {
	pattern, err := s.prepareCreation(ctx, m.Name)
	hasPositions, positionsErr := s.cfg.topicsWithPositions(ctx) // by topic id
	if err == nil {
		err = positionsErr
	}
	if err != nil {
		for _, t := range newTopics {
			plan.Report(t.Name, err)
		}
		return nil
	}
	for _, t := range newTopics {
		switch {
		case hasPositions[t.ID.String()]:
			// An earlier copy with the same id was deleted here. The new one must wait until the positions that queues had in it are
			// deleted too.
			plan.Report(t.Name, errLeftovers)
		case pattern.MatchesTopic(t.Name): // the pattern may have changed since the plan was made
			requests = append(requests, createRequest(t, m.ReplicationFactor))
		}
	}
	return requests
}

// prepareCreation makes the cluster ready for copied batches. It returns the mirror's current topic pattern from ZooKeeper.
func (s *topicSync) prepareCreation(ctx context.Context, mirror string) (mirrorconfig.Pattern, error) {
	var noTopics mirrorconfig.Pattern
	if s.cfg.Features().Levels[feature.Mirror] < feature.MirrorLevel {
		return noTopics, fmt.Errorf("a broker lacks the feature %s; replace it", feature.Mirror)
	}
	settings, err := s.cfg.storedSettings(ctx)
	if err != nil {
		return noTopics, err
	}
	m := mirrorconfig.Parse(settings)[mirror]
	if m == nil {
		return noTopics, nil
	}
	if !s.isPrepared {
		err = s.prepareCluster(ctx)
	}
	return m.Topics, err
}

// prepareCluster makes this cluster allocate producer ids from another range than the source. Copied batches keep the source's producer
// ids, which must not collide with those of producers here. It also marks the cluster, so that a broker with an outdated disk does
// not migrate its mirrors (migration.go).
func (s *topicSync) prepareCluster(ctx context.Context) error {
	if err := s.cfg.ZooKeeper.Cluster.MarkNewMirrorRules(ctx); err != nil {
		return err
	}
	err := producerid.MoveAway(ctx, s.cfg.ZooKeeper, s.cfg.BrokerID)
	s.isPrepared = err == nil
	return err
}

func createRequest(t compare.NewTopic, replicas int16) topics.CreateRequest {
	req := topics.CreateRequest{
		Name:              t.Name,
		SourceID:          cmp.Or(t.ID, protocol.NewTopicID()), // the copy gets the original's id, or a new one if the source has no ids
		Partitions:        t.Partitions,
		ReplicationFactor: replicas,
	}
	t.Settings[mirrorconfig.TopicCreated] = strconv.FormatInt(time.Now().UnixMilli(), 10)
	for name, value := range t.Settings {
		req.Configs = append(req.Configs, topics.ConfigOp{Name: name, Value: &value})
	}
	return req
}
