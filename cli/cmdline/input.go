package cmdline

import (
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

// OpenInput opens a file that the user has named. "-" stands for the standard input. It also returns the name for messages.
func OpenInput(cmd *cobra.Command, name string) (in io.ReadCloser, shownName string, err error) {
	if name == "-" {
		return io.NopCloser(cmd.InOrStdin()), "stdin", nil
	}
	f, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, "", exit.Errorf(exit.NotFound, "there is no file %s", name)
	}
	if err != nil {
		return nil, "", err
	}
	return f, name, nil
}
