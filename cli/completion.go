package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/config"
)

func completionCommand() *cobra.Command {
	return &cobra.Command{
		Use:                   "completion bash|zsh|fish",
		DisableFlagsInUseLine: true,
		Short:                 "Print a script that completes commands in a shell",
		Long: `Prints a script with which a shell completes the commands, flags and
properties of gracchus when you press the tab key. The packages install it.`,
		Example: `  source <(gracchus completion bash)
  gracchus completion bash >/usr/share/bash-completion/completions/gracchus
  gracchus completion zsh >"${fpath[1]}/_gracchus"
  gracchus completion fish >~/.config/fish/completions/gracchus.fish`,
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		ValidArgs: []string{"bash", "zsh", "fish"},
		RunE: func(cmd *cobra.Command, args []string) error {
			switch args[0] {
			case "bash":
				return cmd.Root().GenBashCompletionV2(cmd.OutOrStdout(), true)
			case "zsh":
				return cmd.Root().GenZshCompletion(cmd.OutOrStdout())
			}
			return cmd.Root().GenFishCompletion(cmd.OutOrStdout(), true)
		},
	}
}

// complete sets the function that returns the values of a flag.
func complete(cmd *cobra.Command, flag string, values cobra.CompletionFunc) {
	if err := cmd.RegisterFlagCompletionFunc(flag, values); err != nil {
		panic(err) // there is no such flag
	}
}

// propertyNames returns the names of the broker's properties that begin with a text, as name=.
func propertyNames(_ *cobra.Command, _ []string, begin string) ([]cobra.Completion, cobra.ShellCompDirective) {
	if strings.Contains(begin, "=") {
		return nil, cobra.ShellCompDirectiveDefault // the value may be a file
	}
	settings, _, err := config.Load("", nil)
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	var found []cobra.Completion
	for _, e := range settings.DescribeBroker() {
		if strings.HasPrefix(e.Name, begin) {
			sentence, _, _ := strings.Cut(e.Doc, ". ")
			found = append(found, cobra.CompletionWithDesc(e.Name+"=", sentence))
		}
	}
	return found, cobra.ShellCompDirectiveNoSpace | cobra.ShellCompDirectiveNoFileComp
}
