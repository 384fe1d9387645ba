package config

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/config/internal/imageenv"
)

// checkDirectories finds log directories whose names are probably mistakes. With a wrong name the
// broker would create a new directory, and start without its topics. Only directories that do not exist are suspect. If the
// directory that is probably meant does exist, that is an error. Otherwise it is a warning.
func checkDirectories(dirs []string) (warnings []string, err error) {
	for _, dir := range dirs {
		// The first kind of mistake is syntax that a properties file does not have, such as ~/data or quotes.
		if plain, advice := withoutShellSyntax(dir); advice != "" && !exists(dir) {
			existing, _ := filepath.Glob(plain)      // plain may still contain a *
			if len(existing) == 0 && exists(plain) { // Glob can miss a real name with characters such as [
				existing = []string{plain}
			}
			if len(existing) > 0 {
				return nil, fmt.Errorf("log.dirs: %s does not exist, but %s does; %s", dir, existing[0], advice)
			}
			warnings = append(warnings, fmt.Sprintf("log.dirs: %s is a new directory with exactly this name; %s", dir, advice))
		}
		// The second kind is the encoding. As in Kafka, a UTF-8 file without a byte order mark is read as ISO 8859-1, so café
		// becomes cafÃ©. If dir looks like that and does not exist, misread returns the path as UTF-8, and otherwise "".
		meant, meantExists := misread(dir)
		switch {
		case meantExists:
			return nil, fmt.Errorf("log.dirs: %q does not exist, but %q does; %s", dir, meant, encodingAdvice)
		case meant != "":
			warnings = append(warnings,
				fmt.Sprintf("log.dirs: %q is new. If you mean %q, stop the broker; %s", dir, meant, encodingAdvice))
		}
	}
	return warnings, nil
}

// checkIgnoredLogDir refuses overrides that name both log.dirs and log.dir, if only log.dir has data. log.dirs wins, so the broker
// would start without its topics.
func checkIgnoredLogDir(overridden map[string]string) error {
	dirs, hasDirs := overridden["log.dirs"]
	ignored := overridden["log.dir"]
	if !hasDirs || !slices.ContainsFunc(splitList(ignored), imageenv.HasData) || slices.ContainsFunc(splitList(dirs), imageenv.HasData) {
		return nil
	}
	return fmt.Errorf("log.dirs wins over log.dir, but the data of a broker is in %s, and not in %s: "+
		"remove the override that you do not mean", ignored, dirs)
}

// shellSyntax lists what has a meaning in a shell or in other configuration files, and none in a
// properties file. replace returns what a match stands for. If replace is nil, the match is removed from the path.
var shellSyntax = []struct {
	pattern *regexp.Regexp
	replace func(match string) string
	advice  string
}{
	{
		pattern: regexp.MustCompile(`\s+(#|!|;|//).*`), // a comment after the path: /data # main disk
		advice:  "put the comment on a line of its own",
	},
	{
		pattern: regexp.MustCompile(`^["']+|["']+$`),
		advice:  "write it without quotes",
	},
	{
		pattern: regexp.MustCompile(`^\[|\]$`),
		advice:  "write it without brackets",
	},
	{
		// A further path after a space, a semicolon or a colon, as in /a:/b, or a semicolon at the end.
		pattern: regexp.MustCompile(`(\s+|\s*[;:]\s*)/.*|;$`),
		advice:  "only commas separate directories",
	},
	{
		// A home directory at the beginning (~, ~user, or systemd's %h), $NAME, ${NAME}, $(command) or `command`.
		pattern: regexp.MustCompile("^(~[^/]*|%h)|\\$\\w+|\\$\\{\\w+\\}|\\$\\(.*\\)|`.*`"),
		replace: expandLikeShell,
		advice:  "nothing expands ~, variables or commands here: write the full path",
	},
	{
		pattern: regexp.MustCompile(`\*`),
		replace: func(match string) string { return match }, // keeps the *, which checkDirectories expands
		advice:  "nothing expands * here: name each directory",
	},
}

// withoutShellSyntax returns the path that dir probably stands for, and what to change. The advice is ""
// if dir has nothing unusual.
func withoutShellSyntax(dir string) (plain, advice string) {
	var all []string
	for _, s := range shellSyntax {
		if !s.pattern.MatchString(dir) {
			continue
		}
		all = append(all, s.advice)
		if s.replace == nil {
			dir = s.pattern.ReplaceAllString(dir, "")
		} else {
			dir = s.pattern.ReplaceAllStringFunc(dir, s.replace)
		}
	}
	return dir, strings.Join(all, "; ")
}

// expandLikeShell returns the value of ~ or of a variable. It runs no command, but knows that pwd prints the current directory.
// It returns text unchanged if the value is unknown.
func expandLikeShell(text string) string {
	name := strings.Trim(text, "${}")
	switch {
	case text == "~", text == "%h":
		name = "HOME"
	case slices.Contains([]string{"$(pwd)", "`pwd`"}, text):
		return "."
	}
	if value := os.Getenv(name); value != "" {
		return value
	}
	return text
}
