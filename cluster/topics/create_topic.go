package topics

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/quota"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// createOptions is what the creation of one topic gets from the request as a whole.
type createOptions struct {
	validateOnly bool
	refreshNames func() error  // updates the index of colliding names
	tiering      *tieringCheck // refuses a tiered topic if brokers lack tiered storage
	rules        *ruleCheck
	// planned is for relay topics. With validateOnly, it has the topics that the same request would create. The value says whether
	// they are relay topics themselves.
	planned map[string]bool
}

// newCreateOptions returns the options of one request. Its checks ask ZooKeeper and the brokers at most once.
func (m *Manager) newCreateOptions(ctx context.Context, validateOnly bool) createOptions {
	return createOptions{validateOnly: validateOnly, tiering: m.tiering.newCheck(ctx), rules: m.newRuleCheck(ctx)}
}

func (m *Manager) createTopic(ctx context.Context, req CreateRequest, opts createOptions) CreateResult {
	result := CreateResult{Name: req.Name}
	assignment, configs, err := m.plan(ctx, req, opts.refreshNames)
	if err == nil {
		err = m.checkNewByRules(ctx, req, assignment, configs, opts.rules)
	}
	if err == nil {
		err = m.checkRelay(ctx, overridesChange{topic: req.Name, after: configs, rights: req.Rights, planned: opts.planned})
	}
	if err == nil && dynconfig.IsTiered(configs) {
		err = opts.tiering.run(slices.Concat(assignment...))
	}
	if err == nil {
		err = m.checkNewMirrored(ctx, req, configs)
	}
	if err != nil {
		result.Err = err
		return result
	}
	result.Partitions = int32(len(assignment))
	result.ReplicationFactor = int16(len(assignment[0]))
	result.Configs = configs
	if opts.validateOnly {
		return result
	}
	result.Err = quota.Take(ctx, len(assignment))
	if result.Err != nil {
		return result
	}
	id := cmp.Or(req.SourceID, protocol.NewTopicID()) // a mirror's topic has the id of the topic that it copies
	topic := zkmeta.NewTopicAssignment(id, assignment)
	err = m.zk.Topics.Create(ctx, req.Name, topic, configs)
	switch {
	case errors.Is(err, kerr.TopicAlreadyExists):
		result.Err = alreadyExists(req.Name)
	case errors.Is(err, session.ErrTooLarge):
		result.Err = assignmentTooLarge(len(assignment))
	case err != nil:
		result.Err = dynconfig.ClientError(err)
	default:
		result.ID = topic.ID
		m.cfg.Logger.Debug("created a topic", "topic", req.Name, "id", topic.ID, "partitions", len(assignment), "configs", configs)
	}
	return result
}

// checkNewByRules judges a new topic by the rules for topics. A rule binds no existing topic, and applications that create their
// topics at each start expect kerr.TopicAlreadyExists. The view may not have such a topic yet, so ZooKeeper decides.
func (m *Manager) checkNewByRules(ctx context.Context, req CreateRequest, assignment [][]int32, configs map[string]string,
	rules *ruleCheck,
) error {
	refusal := rules.checkNew(req, assignment, configs)
	if !errors.Is(refusal, kerr.PolicyViolation) {
		return refusal
	}
	found, err := m.zk.Topics.Assignments(ctx, []string{req.Name}, nil)
	if err == nil && found[0].Err == nil {
		return alreadyExists(req.Name)
	}
	return refusal
}

// plan validates a new topic, in the order of Kafka's checks, and assigns its replicas.
func (m *Manager) plan(ctx context.Context, req CreateRequest, refresh func() error,
) (assignment [][]int32, configs map[string]string, err error) {
	view := m.view.Snapshot()
	if _, exists := view.Topic(req.Name); exists {
		return nil, nil, alreadyExists(req.Name)
	}
	if err := m.cfg.CheckNewPartitions(req.Name); err != nil {
		return nil, nil, err
	}
	configs, err = configValues(req.Configs)
	if err != nil {
		return nil, nil, err
	}
	if len(req.Assignment) > 0 {
		if req.Partitions != -1 || req.ReplicationFactor != -1 { // -1 means that the request does not give the number
			return nil, nil, apierror.New(kerr.InvalidRequest, "Both numPartitions or replicationFactor and replicasAssignments were set. "+
				"Both cannot be used at the same time.")
		}
	} else {
		assignment, err = m.placeNewTopic(view, req)
		if err != nil {
			return nil, nil, err
		}
	}
	if err := m.checkName(ctx, req.Name, refresh); err != nil {
		return nil, nil, err
	}
	if len(req.Assignment) > 0 {
		if assignment, err = checkAssignment(req.Assignment); err != nil {
			return nil, nil, err
		}
	}
	if err := checkTiered(req.Name, nil, configs); err != nil { // nil: a new topic has no earlier settings
		return nil, nil, err
	}
	if err := m.settings.ValidateTopicAll(configs); err != nil {
		return nil, nil, err
	}
	addFixedRelayValues(configs)
	return assignment, configs, nil
}

func (m *Manager) placeNewTopic(view *cluster.Snapshot, req CreateRequest) ([][]int32, error) {
	defaults := m.settings.Broker().Topics
	if req.Partitions == -1 {
		req.Partitions = defaults.NumPartitions
	}
	if req.ReplicationFactor == -1 {
		req.ReplicationFactor = defaults.DefaultReplicationFactor
	}
	brokers := liveBrokers(view)
	return m.placeAlsoOnStopped(brokers, req.Partitions, int(req.ReplicationFactor), randomStart(len(brokers), m.cfg.Random))
}

func assignmentTooLarge(partitions int) error {
	return apierror.New(kerr.InvalidPartitions, "The assignment of %d partitions is larger than ZooKeeper accepts. "+
		"Use fewer partitions, or raise its jute.maxbuffer.", partitions)
}

func alreadyExists(name string) error {
	return apierror.New(kerr.TopicAlreadyExists, "Topic '%s' already exists.", name)
}
