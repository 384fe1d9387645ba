package cli

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// terminalWidth returns the number of columns of a terminal. It returns 0 for files and pipes.
func terminalWidth(stream any) int {
	f, isFile := stream.(*os.File)
	if !isFile || !term.IsTerminal(int(f.Fd())) {
		return 0
	}
	if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
		return width
	}
	return 80
}

// terminal reports whether an input or an output is a terminal.
func terminal(stream any) bool { return terminalWidth(stream) > 0 }

// printable returns a text as one line that cannot control a terminal. Names, messages and records come
// from others.
func printable(text string) string { return string(appendPrintable(nil, text)) }

// appendPrintable appends the text with escapes for characters that control a terminal or the direction
// of the text, and for bytes that are not UTF-8.
func appendPrintable(dst []byte, text string) []byte {
	for i := 0; i < len(text); {
		if c := text[i]; c >= ' ' && c < 0x7f {
			dst = append(dst, c)
			i++
			continue
		}
		r, size := utf8.DecodeRuneInString(text[i:])
		switch {
		case r == utf8.RuneError && size == 1:
			dst = fmt.Appendf(dst, `\x%02x`, text[i])
		case isPrintable(r):
			dst = append(dst, text[i:i+size]...)
		default:
			dst = append(dst, escape(r)...)
		}
		i += size
	}
	return dst
}

// isPrintable reports whether a character only shows itself. Zero-width joiners hold emoji together.
func isPrintable(r rune) bool {
	return unicode.IsPrint(r) || unicode.Is(unicode.Zs, r) || r == '\u200c' || r == '\u200d'
}

func escape(r rune) string {
	switch {
	case r == '\n':
		return `\n`
	case r == '\r':
		return `\r`
	case r == '\t':
		return `\t`
	case r < 0x80:
		return fmt.Sprintf(`\x%02x`, r)
	case r <= 0xffff:
		return fmt.Sprintf(`\u%04x`, r)
	}
	return fmt.Sprintf(`\U%08x`, r)
}

// confirm asks on a terminal whether to go on. Without a terminal, and with --yes, it does not ask.
func confirm(cmd *cobra.Command, format string, args ...any) error {
	return ask(cmd, fmt.Sprintf(format, args...), nil)
}

// agree asks before something is replaced or guessed. Without a terminal, only --yes agrees.
func agree(cmd *cobra.Command, format string, args ...any) error {
	question := fmt.Sprintf(format, args...)
	return ask(cmd, question, fmt.Errorf("nothing has changed. %s Add --yes if you agree", question))
}

// ask returns nil if the command has got --yes, or if the user says yes.
func ask(cmd *cobra.Command, question string, withoutTerminal error) error {
	if yes, _ := cmd.Flags().GetBool("yes"); yes {
		return nil
	}
	if !terminal(cmd.InOrStdin()) {
		return withoutTerminal
	}
	fmt.Fprint(cmd.ErrOrStderr(), printable(question)+" [y/N] ")
	answer, _ := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
	switch strings.ToLower(strings.TrimSpace(answer)) {
	case "y", "yes":
		return nil
	}
	return exitErrorf(exitFailed, "nothing has changed")
}

// withYes adds the flag --yes to a command.
func withYes(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolP("yes", "y", false, "do not ask")
	return cmd
}

// warn prints a warning on one line.
func warn(out io.Writer, text string) { fmt.Fprintln(out, "warning:", printable(text)) }
