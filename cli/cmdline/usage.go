package cmdline

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

// MarkUsageErrors makes the errors of cobra's own checks exit with [exit.Usage], for a command and its subcommands.
func MarkUsageErrors(cmd *cobra.Command) {
	cmd.SetFlagErrorFunc(flagError)
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			err := check(cmd, args)
			if err == nil || errors.As(err, new(*exit.Error)) {
				return err
			}
			return exit.Usagef("%w; see %s --help", err, cmd.CommandPath())
		}
	}
	for _, below := range cmd.Commands() {
		MarkUsageErrors(below)
	}
}

// flagError returns the usage error for a wrong flag. After a mistyped subcommand, its flags are unknown too, so the error names the
// subcommand instead.
func flagError(cmd *cobra.Command, err error) error {
	if words := cmd.Flags().Args(); cmd.HasSubCommands() && len(words) > 0 {
		return NeedsCommand(cmd, words)
	}
	return exit.Usagef("%w", err)
}

// MarkUnknownCommand gives [exit.Usage] to cobra's error for an unknown top-level command, and joins its suggestions into
// one line. It matches the error's text, because cobra has neither a hook nor a type for that error.
func MarkUnknownCommand(err error) error {
	if errors.As(err, new(*exit.Error)) || !strings.HasPrefix(err.Error(), `unknown command "`) {
		return err
	}
	what, suggestions, found := strings.Cut(err.Error(), "\n\n")
	if !found {
		return exit.Usagef("%s; see gracchus --help", what)
	}
	return exit.Usagef("%s. %s", what, strings.Join(strings.Fields(suggestions), " "))
}

// CheckHelpTopic makes "gracchus help" refuse a command that does not exist.
func CheckHelpTopic(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"}) // cannot fail after InitDefaultHelpCmd
	help.Args = func(_ *cobra.Command, args []string) error {
		// rest has the words after the last command that was found. If that command has subcommands, the first of
		// these words should have named one. NeedsCommand returns the error for that.
		if found, rest, _ := root.Find(args); len(rest) > 0 && found.HasSubCommands() {
			return NeedsCommand(found, rest)
		}
		return nil
	}
}
