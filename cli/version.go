package cli

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/internal/release"
)

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version and what it was built from",
		Args:  cobra.NoArgs,
		Run:   func(cmd *cobra.Command, _ []string) { printVersion(cmd) },
	}
}

// addVersionFlag adds --version. Cobra's own flag needs text/template for another text, and then the linker keeps
// all unused methods.
func addVersionFlag(root *cobra.Command) {
	wanted := root.Flags().Bool("version", false, "print the version")
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if !*wanted {
			return needsCommand(cmd, args)
		}
		printVersion(cmd)
		return nil
	}
}

func printVersion(cmd *cobra.Command) {
	fmt.Fprintf(cmd.OutOrStdout(), "gracchus %s (%s), compatible with Kafka 3.9\n", release.Version(), runtime.Version())
}
