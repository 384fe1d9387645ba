package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// openProducer connects, and asks for the limits of the topic.
func openProducer(ctx context.Context, cmd *cobra.Command, c *connect.Flags, f produceFlags, topic string) (*producer, error) {
	p := &producer{
		cmd: cmd, topic: topic, limit: defaultMaxMessage, timeout: c.Timeout, verbose: f.verbose, onWritten: f.custom.Written,
		room: budget.NewWeighted(maxBuffered), failed: make(chan error, 1),
	}
	cfg, err := c.Load()
	if err != nil {
		return nil, err
	}
	acks := cmp.Or(f.acks, cfg.Settings.Property("acks"))
	compression := cmp.Or(f.compression, cfg.Settings.Property("compression.type"))
	opts, err := produceOptions(acks, compression)
	if err != nil {
		return nil, err
	}
	p.compresses = compression != "" && !strings.EqualFold(compression, "none")
	// The topic's limit is known only after the client has connected, so the client reads it through this variable.
	var limit atomic.Int32
	limit.Store(defaultMaxMessage)
	opts = append(opts,
		kgo.DefaultProduceTopic(topic), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.BrokerMaxWriteBytes(1<<30), kgo.ProducerBatchMaxBytesFn(func(string) int32 { return limit.Load() }),
	)
	opts = append(opts, f.custom.Options...)
	if f.hasPartition {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	p.cl, err = c.Connect(cmd, opts...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if err := p.readTopic(ctx, f); err != nil {
		p.cl.Close()
		return nil, exit.Classify(p.cl.Explain(err))
	}
	limit.Store(int32(p.limit))
	return p, nil
}

// produceOptions returns the options for acks and compression.
func produceOptions(acks, compression string) (opts []kgo.Opt, err error) {
	switch strings.ToLower(acks) {
	case "", "all", "-1":
	case "1":
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	case "0":
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	default:
		return nil, exit.Usagef("--acks %q is not accepted; it takes all, 1 or 0", acks)
	}
	codecs := map[string]kgo.CompressionCodec{
		"":       kgo.NoCompression(),
		"none":   kgo.NoCompression(),
		"gzip":   kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(),
		"lz4":    kgo.Lz4Compression(),
		"zstd":   kgo.ZstdCompression(),
	}
	codec, known := codecs[strings.ToLower(compression)]
	if !known {
		return nil, exit.Usagef("--compression %q is not accepted; it takes none, gzip, snappy, lz4 or zstd", compression)
	}
	return append(opts, kgo.ProducerBatchCompression(codec)), nil
}

// readTopic checks that the topic can take the records, and creates it if the brokers allow that. It sets p.limit and p.rules.
func (p *producer) readTopic(ctx context.Context, f produceFlags) error {
	if p.topic == remoteconfig.MetadataTopicName { // the brokers themselves would accept the records
		return fmt.Errorf("topic %s belongs to the brokers, and a foreign record in it can stop tiered storage", p.topic)
	}
	cl := connect.NewCluster(p.cl)
	if err := f.timer.checkTopic(ctx, cl, p.topic, p.cmd.ErrOrStderr()); err != nil { // delayed records need a topic with delays
		return err
	}
	topics, err := cl.Admin.ListTopics(ctx, p.topic)
	if err == nil && errors.Is(topics[p.topic].Err, kerr.UnknownTopicOrPartition) {
		topics, err = p.createTopic(ctx, cl)
	}
	if err != nil {
		return explain.For(err, "", "topic %s", p.topic)
	}
	t := topics[p.topic]
	switch {
	case t.Err != nil && len(t.Partitions) == 0:
		return explain.For(t.Err, "", "topic %s", p.topic)
	case f.hasPartition && int(f.partition) >= len(t.Partitions):
		return exit.Errorf(exit.NotFound, "topic %s has no partition %d; its last one is %d", p.topic, f.partition, len(t.Partitions)-1)
	}
	p.rules = readTopicRules(ctx, cl, p.topic)
	if p.rules.areKnown() { // otherwise p.limit keeps its default
		p.limit = min(max(p.rules.maxBatchBytes, 512), largestRecord) // kgo accepts no limit below 512
	}
	return nil
}

// createTopic lets the brokers create the topic, if auto.create.topics.enable allows it.
func (p *producer) createTopic(ctx context.Context, cl connect.Cluster) (kadm.TopicDetails, error) {
	missing := &explain.Error{
		Text: fmt.Sprintf("there is no topic %s; create it with: gracchus topic create %s", p.topic, p.topic),
		Err:  kerr.UnknownTopicOrPartition,
	}
	// If a broker's settings show that the topic will not be created, fail at once instead of waiting for it.
	if m, err := cl.Admin.BrokerMetadata(ctx); err == nil && len(m.Brokers) > 0 {
		first := admin.Resource{Type: kmsg.ConfigResourceTypeBroker, Name: strconv.Itoa(int(m.Brokers[0].NodeID))}
		settings, _ := first.Describe(ctx, cl) // empty if the user lacks the right to read them
		if settings["auto.create.topics.enable"].Text() == "false" {
			return nil, missing
		}
		if mirror := mirrors.Matching(settings, p.topic); mirror != "" {
			missing.Text = fmt.Sprintf("the brokers leave this name to the mirror %s, so %s", mirror, missing.Text)
			return nil, missing
		}
	}
	return p.requestCreation(ctx, cl, missing)
}

// requestCreation sends Metadata requests, which make the brokers create the topic, until the topic is there. If that takes too
// long, it returns the error missing.
func (p *producer) requestCreation(ctx context.Context, cl connect.Cluster, missing error) (kadm.TopicDetails, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = true
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &p.topic}}
	begun := time.Now()
	for time.Since(begun) < admin.CreationWait {
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return nil, err
		}
		if len(resp.Topics) == 1 && resp.Topics[0].ErrorCode == kerr.InvalidTopicException.Code {
			return nil, exit.Errorf(exit.NotFound, "there is no topic %s, and its name collides with that of another topic; "+
				"gracchus topic create %s says which one", p.topic, p.topic)
		}
		if len(resp.Topics) == 1 && resp.Topics[0].ErrorCode == kerr.PolicyViolation.Code {
			return nil, admin.RefusedCreation(ctx, cl.Client.Client, p.topic)
		}
		topics, err := cl.Admin.ListTopics(ctx, p.topic)
		if err != nil {
			return nil, err
		}
		if topics[p.topic].Err == nil && topics.Error() == nil {
			fmt.Fprintf(p.cmd.ErrOrStderr(), "Topic %s did not exist. The brokers have created it.\n", p.topic)
			return topics, nil
		}
		if err := async.Sleep(ctx, 50*time.Millisecond); err != nil {
			return nil, err
		}
	}
	return nil, missing
}
