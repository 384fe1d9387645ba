package kafkatools

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// storageTool is kafka-storage, which the start scripts of test tools call. A broker formats its directories itself, so only
// --add-scram has an effect. The other options are about KRaft.
var storageTool = tool{
	commands:     "format random-uuid",
	valueOptions: "c config S add-scram t cluster-id r release-version f feature I initial-controllers",
	switches:     "g ignore-formatted s standalone N no-initial-controllers",
	run:          runStorage,
}

func runStorage(c *call) error {
	if slices.Equal(c.arguments, []string{"random-uuid"}) {
		return c.gracchus("kafka-brokers", "--new-id")
	}
	if len(c.arguments) == 0 || c.arguments[0] != "format" {
		return fmt.Errorf("kafka-storage has only the commands format and random-uuid here")
	}
	var passwords []scramPassword
	for _, text := range slices.Concat(c.values["add-scram"], c.values["S"]) {
		password, err := parseAddSCRAM(text)
		if err != nil {
			return fmt.Errorf("kafka-storage --add-scram: %w", err)
		}
		passwords = append(passwords, password)
	}
	if len(passwords) == 0 {
		return nil
	}
	if len(c.arguments) > 1 {
		return errors.New("kafka-storage format takes no arguments: give each user its own --add-scram")
	}
	return addFirstUsers(c, passwords)
}

// parseAddSCRAM reads a value such as SCRAM-SHA-512=[name=alice,password="secret"]. Its errors show no part of the value, because
// any part may belong to a password.
func parseAddSCRAM(text string) (scramPassword, error) {
	malformed := errors.New("write SCRAM-SHA-256=[name=NAME,password=PASSWORD], or the same with SCRAM-SHA-512. " +
		"The list may also have iterations=NUMBER, but neither salt nor saltedpassword")
	mechanism, list, _ := strings.Cut(strings.TrimSpace(text), "=[")
	list, isClosed := strings.CutSuffix(list, "]")
	if !isClosed {
		return scramPassword{}, malformed
	}
	fields := map[string]string{}
	for field := range strings.SplitSeq(list, ",") {
		name, value, hasValue := strings.Cut(field, "=")
		if !hasValue || !slices.Contains([]string{"name", "password", "iterations"}, name) {
			return scramPassword{}, malformed
		}
		if len(value) >= 2 && value[0] == '"' && value[len(value)-1] == '"' {
			value = value[1 : len(value)-1]
		}
		fields[name] = value
	}
	return newSCRAMPassword(fields["name"], mechanism, fields["password"], fields["iterations"])
}

// addFirstUsers stores passwords in the ZooKeeper that the broker will use.
//
// A container runs its start script at each start. As in Kafka, that must not undo later changes of the users. So a password that
// exists stays, and a user that is missing in formatted directories is not added: it may have been deleted.
func addFirstUsers(c *call, passwords []scramPassword) error {
	file := c.get("config")
	if c.has("c") {
		file = c.get("c")
	}
	settings, err := settingsOfNextStart(file)
	if err != nil {
		return err
	}
	formatted, err := isFormatted(settings.Broker().Storage.Dirs)
	if err != nil {
		return err
	}
	return withUsers(c, settings, func(ctx context.Context, users *offline.Users) error {
		present, err := users.All(ctx)
		if err != nil {
			return err
		}
		for _, p := range passwords {
			exists := slices.ContainsFunc(present, func(u offline.User) bool { return u.Name == p.user && u.Mechanism == p.mechanism })
			if exists {
				fmt.Fprintf(c.cmd.OutOrStdout(), "user %s keeps its password for %s\n", output.Printable(p.user), p.mechanism)
				continue
			}
			if formatted {
				return fmt.Errorf("user %q has no password for %s, and --add-scram adds users only before the first start: "+
					"remove the option, and use gracchus user add", p.user, p.mechanism)
			}
			if err := p.set(ctx, users); err != nil {
				return err
			}
			fmt.Fprintf(c.cmd.OutOrStdout(), "added user %s with %s\n", output.Printable(p.user), p.mechanism)
		}
		return nil
	})
}

// mountedFile has the settings that the start script of the image reads before the variables.
const mountedFile = "/mnt/shared/config/server.properties"

// settingsOfNextStart returns the settings with which the broker will start. file is the value of --config.
//
// Start scripts name a file that Kafka's images write from their variables. This image writes none, so a missing file stands for the
// variables. A file that exists is for kafka-server-start, which reads no variables.
func settingsOfNextStart(file string) (*config.Settings, error) {
	if file != mountedFile && fileExists(file) {
		settings, _, err := config.Load(file, nil)
		return settings, err
	}
	file = ""
	if fileExists(mountedFile) {
		file = mountedFile
	}
	settings, _, err := config.LoadEnvironment(file, os.Environ(), nil)
	if controller, ok := errors.AsType[*config.OnlyZooKeeper](err); ok { // the container runs only ZooKeeper, with the same file as an embedded one
		settings, _, err = config.Load("", []string{"log.dirs=" + controller.Dir})
	}
	return settings, err
}

func fileExists(file string) bool {
	_, err := os.Stat(file)
	return !errors.Is(err, os.ErrNotExist)
}

// isFormatted reports whether a broker has started with one of these log directories.
func isFormatted(dirs []string) (bool, error) {
	for _, dir := range dirs {
		meta, err := storage.ReadMeta(vfs.OS(), dir)
		if err != nil {
			return false, err
		}
		if meta.ClusterID != "" {
			return true, nil
		}
	}
	return false, nil
}
