package user

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// maxPasswordBytes is far more than a password has. A longer file is a mistake.
const maxPasswordBytes = 64 << 10

// readPassword reads the new password of a user: from a file, from a terminal without showing it, or from
// standard input.
func readPassword(cmd *cobra.Command, user, file string) (string, error) {
	input, isFile := cmd.InOrStdin().(*os.File)
	if file == "" && isFile && term.IsTerminal(int(input.Fd())) {
		return askPassword(cmd, user, input)
	}
	name := "standard input"
	source := cmd.InOrStdin()
	if file != "" && file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", fmt.Errorf("read the password: %w", err)
		}
		defer f.Close()
		name = file
		source = f
	}
	data, err := io.ReadAll(io.LimitReader(source, maxPasswordBytes+1)) // one more byte shows that the input is too long
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	password, err := parsePassword(data)
	if err != nil {
		return "", fmt.Errorf("%s has no password: %w", name, err)
	}
	return password, nil
}

// parsePassword returns the only line of a file. The file may begin with a byte order mark.
func parsePassword(data []byte) (string, error) {
	if len(data) > maxPasswordBytes {
		return "", fmt.Errorf("it is longer than %d bytes", maxPasswordBytes)
	}
	text, err := properties.Text(data)
	if err != nil {
		return "", err
	}
	line, _ := strings.CutSuffix(text, "\n")
	line, _ = strings.CutSuffix(line, "\r")
	switch {
	case line == "":
		return "", errors.New("it is empty")
	case strings.ContainsAny(line, "\r\n"):
		return "", errors.New("it has more than one line")
	}
	return line, nil
}

func askPassword(cmd *cobra.Command, user string, terminal *os.File) (string, error) {
	ask := func(prompt string) ([]byte, error) {
		fmt.Fprint(cmd.ErrOrStderr(), prompt)
		typed, err := term.ReadPassword(int(terminal.Fd()))
		fmt.Fprintln(cmd.ErrOrStderr())
		return typed, err
	}
	first, err := ask("New password of " + output.Printable(user) + ": ")
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	if len(first) == 0 {
		return "", errors.New("the password is empty")
	}
	again, err := ask("The same again: ")
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	if !bytes.Equal(first, again) {
		return "", errors.New("the two passwords are different; nothing has changed")
	}
	return string(first), nil
}
