package cmdline

import (
	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/output"
)

// WithJSON adds the flag --json to a command.
func WithJSON(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Bool("json", false, "print JSON")
	return cmd
}

// WantsJSON reports whether a command has got --json.
func WantsJSON(cmd *cobra.Command) bool {
	wanted, _ := cmd.Flags().GetBool("json") // a command without the flag prints no JSON
	return wanted
}

// PrintResult prints the result of a command as JSON if the command has got --json. Otherwise it calls printText.
func PrintResult(cmd *cobra.Command, result any, printText func() error) error {
	if WantsJSON(cmd) {
		return output.JSON(cmd.OutOrStdout(), result)
	}
	return printText()
}
