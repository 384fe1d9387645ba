package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/records"
)

var consumerTool = tool{
	valueOptions: connectionOptions + "topic include whitelist partition offset group max-messages timeout-ms isolation-level " +
		"consumer-property command-property property formatter-property formatter formatter-config key-deserializer value-deserializer",
	switches: "from-beginning skip-message-on-error",
	run:      runConsumer,
}

func runConsumer(c *call) error {
	c.rename("whitelist", "include") // its name in Kafka 3
	if _, err := c.oneOf("topic", "include"); err != nil {
		return err
	}
	if err := c.exclude("include", "partition", "offset"); err != nil {
		return err
	}
	properties, err := c.clientProperties()
	if err != nil {
		return err
	}
	printer, err := consolePrinter(c)
	if err != nil {
		return err
	}
	flags, err := consumeFlags(c, properties)
	if err != nil {
		return err
	}
	err = consumeRecords(c, flags, records.CustomConsumer{Properties: properties}, printer)
	fmt.Fprintf(c.cmd.ErrOrStderr(), "Processed a total of %d messages\n", printer.count.Load())
	return err
}

// consumeRecords passes the records of --topic or --include to the printer, until the printer or a signal ends the command.
func consumeRecords(c *call, flags []string, custom records.CustomConsumer, printer *recordPrinter) (err error) {
	interruptible, stop := cmdline.Interruptible(c.cmd)
	defer stop()
	ctx, end := context.WithCancel(interruptible)
	defer end()
	c.cmd.SetContext(ctx)
	printer.start(c.stdout, end)
	custom.Output = printer
	custom.AllowLeaderless = true
	custom.SkipCommits = !isTrue(cmp.Or(custom.Properties["enable.auto.commit"], "true"))
	consume := func(ctx context.Context, topics []string) error {
		defer end() // with --include, the first reader that ends also ends the others
		if err := c.execute(ctx, custom.Command(), c.stdout, slices.Concat(flags, []string{"--"}, topics)); err != nil {
			return err
		}
		if printer.timedOut.Load() {
			return checkSilence(interruptible, c, topics)
		}
		return nil
	}
	if c.has("include") {
		err = consumeMatching(c, custom.Properties, consume)
	} else {
		err = consumeNamed(c, custom.Properties, consume)
	}
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil // a signal, the timeout or the last record has ended it
	}
	if errors.Is(err, errReaderGone) {
		return nil
	}
	return err
}

// silenceCheckTimeout limits checkSilence, because the user's own timeout is over.
const silenceCheckTimeout = 5 * time.Second

// checkSilence is called when no record has come within --timeout-ms. It returns an error if the consumer's partitions are unreadable.
// The reader retries for a while after an error of the cluster, so a timeout alone does not show that the topics have no more records.
func checkSilence(ctx context.Context, c *call, topics []string) error {
	chosen, err := parseNumbers("partition", c.list("partition"))
	if err != nil {
		return err
	}
	isRead := func(_ string, partition int32) bool { return len(chosen) == 0 || slices.Contains(chosen, partition) }
	flags := *c.reached // the search for the topics has set it
	flags.Timeout = silenceCheckTimeout
	cmd := c.quiet().cmd
	cmd.SetContext(ctx)
	return flags.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
		found, err := findTopics(ctx, cl, func(t topic) bool { return slices.Contains(topics, nameOf(t)) })
		if err != nil {
			return err
		}
		_, err = listOffsets(ctx, cl, found, isRead, admin.Latest)
		return err
	})
}

// consumeFlags returns the flags of "gracchus consume" for the options and for the properties of Kafka's consumer.
func consumeFlags(c *call, properties map[string]string) ([]string, error) {
	if err := c.refuseProperties(properties, "interceptor.classes", "group.instance.id"); err != nil {
		return nil, err
	}
	// With --raw, gracchus consume loads no schema registry.
	flags := slices.Concat(c.connection(), c.pass("partition"), []string{"--raw"})
	if c.has("offset") {
		flags = append(flags, "--offset="+strings.ToLower(c.get("offset")))
	}
	fromBeginning := c.has("from-beginning")
	switch reset := strings.TrimSpace(properties["auto.offset.reset"]); reset {
	case "":
	case "earliest":
		fromBeginning = fromBeginning || !c.has("offset")
	case "latest":
		if fromBeginning {
			if err := c.refuseProperty("auto.offset.reset", reset, "it contradicts --from-beginning"); err != nil {
				return nil, err
			}
		}
	default:
		if err := c.refuseProperty("auto.offset.reset", reset, "write earliest or latest, or use gracchus consume --since"); err != nil {
			return nil, err
		}
	}
	if fromBeginning {
		flags = append(flags, "--from-beginning")
	}
	if level := cmp.Or(c.get("isolation-level"), strings.TrimSpace(properties["isolation.level"])); level != "" {
		flags = append(flags, "--isolation-level="+level)
	}
	group, err := consumerGroup(c, properties)
	if err != nil || group == "" {
		return flags, err
	}
	protocol := cmp.Or(strings.TrimSpace(properties["group.protocol"]), "classic")
	return append(flags, "--group="+group, "--group-protocol="+protocol), nil
}

// consumerGroup returns the group of the consumer, or "". The options take precedence over the property.
func consumerGroup(c *call, properties map[string]string) (string, error) {
	group, property := c.get("group"), strings.TrimSpace(properties["group.id"])
	switch {
	case property == "" || property == group:
		return group, nil
	case group != "" || c.has("partition") || c.has("offset"):
		return group, c.refuseProperty("group.id", property, "it contradicts --group, --partition or --offset")
	}
	return property, nil
}
