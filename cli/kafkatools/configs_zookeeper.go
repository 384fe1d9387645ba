package kafkatools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/scram"
)

// configsInZooKeeper is kafka-configs with --zookeeper. It changes the SCRAM passwords of a user, also before a broker runs.
func configsInZooKeeper(c *call) error {
	user, err := userInZooKeeper(c.options)
	if err != nil {
		return err
	}
	passwords, err := passwordsToAdd(user, c.values["add-config"])
	if err != nil {
		return fmt.Errorf("kafka-configs --zookeeper --add-config: %w", err)
	}
	mechanisms, err := mechanismsToDelete(c.values["delete-config"])
	if err != nil {
		return fmt.Errorf("kafka-configs --zookeeper --delete-config: %w", err)
	}
	if len(passwords) == 0 && len(mechanisms) == 0 {
		return errors.New("kafka-configs --alter needs --add-config or --delete-config")
	}
	settings, _, err := config.Load("", []string{"zookeeper.connect=" + c.get("zookeeper")})
	if err != nil {
		return err
	}
	return withUsers(c, settings, func(ctx context.Context, users *offline.Users) error {
		for _, p := range passwords {
			if err := p.set(ctx, users); err != nil {
				return err
			}
		}
		for _, mechanism := range mechanisms {
			if _, err := users.Delete(ctx, user, mechanism); err != nil {
				return err
			}
		}
		fmt.Fprintf(c.cmd.OutOrStdout(), "Completed updating config for entity: user-principal '%s'.\n", output.Printable(user))
		return nil
	})
}

// userInZooKeeper returns the user that a call alters. It refuses all other calls.
func userInZooKeeper(o *options) (string, error) {
	const advice = "with --zookeeper, this kafka-configs only alters the SCRAM passwords of one user; use --bootstrap-server"
	allowed := []string{"zookeeper", "alter", "entity-type", "entity-name", "user", "add-config", "delete-config"}
	for _, option := range o.order {
		if !slices.Contains(allowed, option) {
			return "", fmt.Errorf("--%s is not accepted: %s", option, advice)
		}
	}
	names := slices.Concat(o.values["entity-name"], o.values["user"])
	isUser := slices.Equal(o.values["entity-type"], []string{"users"}) || (o.has("user") && !o.has("entity-type"))
	if !o.has("alter") || !isUser || len(names) != 1 {
		return "", errors.New(advice)
	}
	return names[0], nil
}

// passwordsToAdd reads the values of --add-config. Its errors show no part of a value, because any part may belong to a password.
func passwordsToAdd(user string, values []string) ([]scramPassword, error) {
	malformed := fmt.Errorf("%w; for other properties, use --bootstrap-server", errPasswordFormat)
	properties, err := cmdline.ParseProperties("add-config", values)
	if err != nil {
		return nil, malformed
	}
	return parsePasswords(user, properties, malformed)
}

// mechanismsToDelete reads values such as SCRAM-SHA-256,SCRAM-SHA-512.
func mechanismsToDelete(values []string) ([]string, error) {
	var mechanisms []string
	for _, value := range values {
		for name := range strings.SplitSeq(value, ",") {
			mechanism, err := scram.ParseMechanism(strings.TrimSpace(name))
			if err != nil {
				return nil, err
			}
			mechanisms = append(mechanisms, mechanism.String())
		}
	}
	return mechanisms, nil
}
