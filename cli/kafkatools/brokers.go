package kafkatools

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

// BrokersCommand returns the hidden command "kafka-brokers". Health checks that were written for Kafka call scripts such as
// kafka-broker-api-versions. This command does those jobs of the scripts that no other command does: it waits for brokers, and
// prints API versions and ids in Kafka's format.
func BrokersCommand() *cobra.Command {
	var versions, newID bool
	var atLeast int
	var retryFor time.Duration
	brokers := &cobra.Command{Use: "kafka-brokers", Hidden: true, Args: cobra.NoArgs}
	c := connect.AddFlags(brokers)
	// check is one attempt: it connects, counts the brokers, and prints what the flags ask for.
	check := func(cmd *cobra.Command) error {
		return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
			found, err := cl.Admin.BrokerMetadata(ctx)
			if err != nil {
				return err
			}
			if len(found.Brokers) < atLeast {
				return fmt.Errorf("the cluster has %s, and %d are wanted", text.Count(len(found.Brokers), "broker"), atLeast)
			}
			if versions {
				return printVersions(ctx, cmd, cl, found.Brokers)
			}
			return nil
		})
	}
	brokers.RunE = func(cmd *cobra.Command, _ []string) error {
		if newID {
			id := protocol.NewUUID()
			fmt.Fprintln(cmd.OutOrStdout(), base64.RawURLEncoding.EncodeToString(id[:]))
			return nil
		}
		deadline := time.Now().Add(retryFor)
		for {
			err := check(cmd)
			if err == nil || time.Now().After(deadline) {
				return err
			}
			time.Sleep(200 * time.Millisecond)
		}
	}
	flags := brokers.Flags()
	flags.BoolVar(&versions, "versions", false, "print the requests that each broker knows")
	flags.BoolVar(&newID, "new-id", false, "print a random id")
	flags.IntVar(&atLeast, "at-least", 1, "fail if there are fewer brokers")
	flags.DurationVar(&retryFor, "within", 0, "try again for so long")
	return brokers
}

// printVersions prints what kafka-broker-api-versions prints.
func printVersions(ctx context.Context, cmd *cobra.Command, cl connect.Cluster, brokers kadm.BrokerDetails) error {
	all, err := cl.Admin.ApiVersions(ctx)
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	for _, b := range brokers {
		known := all[b.NodeID]
		if known.Err != nil {
			return fmt.Errorf("broker %d: %w", b.NodeID, known.Err)
		}
		fmt.Fprintf(out, "%s:%d (id: %d rack: %s isFenced: false) -> (\n", output.Printable(b.Host), b.Port, b.NodeID, orNull(b.Rack))
		var lines []string
		known.EachKeySorted(func(key, lowest, highest int16) {
			versions := fmt.Sprintf("%d to %d", lowest, highest)
			if lowest == highest {
				versions = fmt.Sprint(lowest)
			}
			lines = append(lines, fmt.Sprintf("\t%s(%d): %s [usable: %d]", protocol.APIKey(key), key, versions, highest))
		})
		fmt.Fprintf(out, "%s\n)\n", strings.Join(lines, ",\n"))
	}
	return nil
}
