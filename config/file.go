package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// readProperties reads a properties file. It does not replace references such as "${x}".
func readProperties(file string) (map[string]string, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		if pathErr, ok := errors.AsType[*os.PathError](err); ok {
			err = pathErr.Err // without the path, which the message names itself
		}
		return nil, fmt.Errorf("cannot read the properties file %s: %w", filepath.Clean(file), err)
	}
	found, err := properties.Parse(content)
	if err != nil {
		return nil, fmt.Errorf("cannot read the properties file %s: %w", filepath.Clean(file), err)
	}
	return found, nil
}

const encodingAdvice = `a properties file without a byte order mark is read as ISO 8859-1, as Kafka reads it: ` +
	`save it as UTF-8 with a byte order mark, or write é as \u00e9`

// misread detects a path that was written in UTF-8 but read as ISO 8859-1, such as /data/cafÃ©/logs. It returns the path that
// is probably meant: /data/café/logs. isThere reports whether that path exists up to its first corrected element: /data/café.
// The later elements need not exist, because they may be directories that the broker has yet to create.
//
// meant is "" if no element looks misread, or if the first such element exists under its strange name.
func misread(path string) (meant string, isThere bool) {
	elements := strings.Split(path, "/")
	for i, element := range elements {
		corrected, looksMisread := properties.ReadAsUTF8(element)
		if !looksMisread {
			continue
		}
		isFirstMisread := meant == ""
		if isFirstMisread && exists(strings.Join(elements[:i+1], "/")) {
			return "", false // the strange name is the real one
		}
		elements[i] = corrected
		if isFirstMisread {
			isThere = exists(strings.Join(elements[:i+1], "/"))
		}
		meant = strings.Join(elements, "/")
	}
	return meant, isThere
}

// misreadHint returns the end of an error about a path that does not exist: it names the path that
// is probably meant, if that exists.
func misreadHint(path string) string {
	if meant, isThere := misread(path); isThere {
		return fmt.Sprintf(" (but %q exists; %s)", meant, encodingAdvice)
	}
	return ""
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// isDirectories reports whether a property lists the broker's log directories.
func isDirectories(property string) bool { return property == "log.dirs" || property == "log.dir" }
