package cruisecontrol

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

const topicTimeout = 10 * time.Second

// prepareTopic prepares the topic to which the broker writes its metrics for Cruise Control. It creates the topic, or adjusts an
// existing one to the settings. It returns false if that must be tried again.
func (r *Reporter) prepareTopic(ctx context.Context) bool {
	wanted := r.cfg.Settings.Create
	if wanted == nil { // the settings leave the topic to the operator
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, topicTimeout)
	defer cancel()
	name := r.cfg.Settings.Topic
	admin := kadm.NewClient(r.cfg.Client)
	configs := map[string]*string{
		"cleanup.policy": kadm.StringPtr("delete"),
		"retention.ms":   kadm.StringPtr(strconv.FormatInt(wanted.Retention.Milliseconds(), 10)),
	}
	if wanted.MinInSync > 0 { // otherwise the cluster's default applies
		configs["min.insync.replicas"] = kadm.StringPtr(strconv.Itoa(int(wanted.MinInSync)))
	}
	_, err := admin.CreateTopic(ctx, wanted.Partitions, wanted.ReplicationFactor, configs, name)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		err = r.adjustTopic(ctx, admin, configs)
	}
	if err == nil {
		return true
	}
	if ctx.Err() == nil { // nothing is logged after a timeout, or when the reporter stops
		r.cfg.Logger.Warn("cannot prepare the topic for Cruise Control; the next report tries it again", "topic", name, "err", err)
	}
	return false
}

// adjustTopic sets how long an existing topic keeps records, and adds partitions if it has too few. It ignores min.insync.replicas
// in configs, because that setting is only for a new topic.
func (r *Reporter) adjustTopic(ctx context.Context, admin *kadm.Client, configs map[string]*string) error {
	name := r.cfg.Settings.Topic
	var changes []kadm.AlterConfig
	for _, property := range []string{"cleanup.policy", "retention.ms"} {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: property, Value: configs[property]})
	}
	altered, err := admin.AlterTopicConfigs(ctx, changes, name)
	if err != nil {
		return err
	}
	for _, one := range altered {
		if one.Err != nil {
			return one.Err
		}
	}
	topics, err := admin.ListTopics(ctx, name)
	if err != nil {
		return err
	}
	if wanted := r.cfg.Settings.Create.Partitions; len(topics[name].Partitions) < int(wanted) {
		updated, err := admin.UpdatePartitions(ctx, int(wanted), name)
		if err != nil {
			return err
		}
		return updated.Error()
	}
	return nil
}
