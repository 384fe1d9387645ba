package cli

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
)

// markUsageErrors gives the exit code for wrong arguments to the errors of cobra's own checks, for a command and
// those below it.
func markUsageErrors(cmd *cobra.Command) {
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError("%w", err) })
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			err := check(cmd, args)
			if err == nil || errors.As(err, new(*exitError)) {
				return err
			}
			return usageError("%w; see %s --help", err, cmd.CommandPath())
		}
	}
	for _, below := range cmd.Commands() {
		markUsageErrors(below)
	}
}

// markUnknownCommand does the same for an unknown command at the top. Cobra has no hook and no type for that
// error, and spreads its suggestions over several lines.
func markUnknownCommand(err error) error {
	if errors.As(err, new(*exitError)) || !strings.HasPrefix(err.Error(), `unknown command "`) {
		return err
	}
	what, suggestions, found := strings.Cut(err.Error(), "\n\n")
	if !found {
		return usageError("%s; see gracchus --help", what)
	}
	return usageError("%s. %s", what, strings.Join(strings.Fields(suggestions), " "))
}

// checkHelpTopic makes "gracchus help" refuse a command that does not exist.
func checkHelpTopic(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"}) // it is there now
	help.Args = func(_ *cobra.Command, args []string) error {
		if found, rest, _ := root.Find(args); len(rest) > 0 && found.HasSubCommands() {
			return needsCommand(found, rest)
		}
		return nil
	}
}
