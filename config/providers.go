package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// The value of a property can be a reference to a value that is kept elsewhere: ${provider:key} or ${provider:path:key}. This file has
// the providers that look such values up, like Kafka's ConfigProviders.

// provider finds the values of references.
type provider interface {
	// get returns the value of a key. If there is no value, the result missing says why, and the broker usually only warns.
	// An error prevents the start. get returns one where Kafka would not start either, and for a class that Gracchus lacks.
	get(path, key string) (value, missing string, err error)
}

// providersOf returns the providers that config.providers lists, by name.
func providersOf(given map[string]string) (map[string]provider, error) {
	providers := map[string]provider{}
	for _, name := range splitNonEmpty(given[providersProperty]) {
		settings := providersProperty + "." + name
		class, ok := given[settings+".class"]
		if !ok {
			providers[name] = unknownProvider{name: name}
			continue
		}
		var err error
		class = trim(class)
		switch strings.TrimPrefix(class, "org.apache.kafka.common.config.provider.") {
		case "EnvVarConfigProvider":
			providers[name], err = newEnvironment(given, settings+".param.allowlist.pattern")
		case "FileConfigProvider":
			var allowed allowedPaths
			allowed, err = newAllowedPaths(given, settings+".param.allowed.paths")
			providers[name] = files{allowed}
		case "DirectoryConfigProvider":
			var allowed allowedPaths
			allowed, err = newAllowedPaths(given, settings+".param.allowed.paths")
			providers[name] = directories{allowed}
		default:
			providers[name] = unknownProvider{name, class}
		}
		if err != nil {
			return nil, err
		}
	}
	return providers, nil
}

// environment is Kafka's EnvVarConfigProvider. The key is the name of a variable.
type environment struct {
	allowed *regexp.Regexp // nil: every variable
}

func newEnvironment(given map[string]string, property string) (environment, error) {
	pattern, ok := given[property]
	if !ok {
		return environment{}, nil
	}
	allowed, err := regexp.Compile(`\A(?:` + pattern + `)\z`) // the pattern must match the whole name
	if err != nil {
		return environment{}, wrongValue(property, pattern, "a regular expression without look-around and back-references")
	}
	return environment{allowed}, nil
}

func (e environment) get(path, key string) (value, missing string, err error) {
	if path != "" {
		return "", "", errors.New("a reference to an environment variable has no path")
	}
	if e.allowed != nil && !e.allowed.MatchString(key) {
		return "", "allowlist.pattern does not allow that variable", nil
	}
	value, ok := os.LookupEnv(key)
	if !ok {
		return "", "there is no such environment variable", nil
	}
	return value, "", nil
}

// files is Kafka's FileConfigProvider. The path names a properties file in UTF-8.
type files struct{ allowed allowedPaths }

func (f files) get(path, key string) (value, missing string, err error) {
	if path == "" {
		return "", "it names no file", nil
	}
	if !f.allowed.has(path) {
		return "", "allowed.paths does not have that file", nil
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return "", "", cannotRead(path, err)
	}
	found, err := properties.ParseUTF8(content)
	if err != nil {
		return "", "", cannotRead(path, err)
	}
	value, ok := found[key]
	if !ok {
		return "", "the file has no such key", nil
	}
	return value, "", nil
}

// directories is Kafka's DirectoryConfigProvider. The path names a directory, and the key names a
// file in it. The value is the content of the file.
type directories struct{ allowed allowedPaths }

func (d directories) get(path, key string) (value, missing string, err error) {
	if path == "" {
		return "", "it names no directory", nil
	}
	if !d.allowed.has(path) {
		return "", "allowed.paths does not have that directory", nil
	}
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return "", "there is no such directory" + misreadHint(path), nil
	}
	file := filepath.Join(path, key)
	isPlainName := filepath.Base(file) == key // a key such as ../secret must not leave the directory
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || !isPlainName {
		return "", "the directory has no such file", nil
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return "", "", cannotRead(file, err)
	}
	if value, err = properties.Text(content); err != nil {
		return "", "", cannotRead(file, err)
	}
	return value, "", nil
}

func cannotRead(path string, err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err // so that the message has the path only once
	}
	return fmt.Errorf("cannot read %s: %w%s", path, err, misreadHint(path))
}

// unknownProvider is a provider that the settings name and that this broker does not have. It causes an error only when a
// reference uses it.
type unknownProvider struct{ name, class string }

func (p unknownProvider) get(string, string) (value, missing string, err error) {
	if p.class == "" {
		return "", "", fmt.Errorf("%s and %s.%s.class must name the provider and its class",
			providersProperty, providersProperty, p.name)
	}
	return "", "", fmt.Errorf("the provider %s is not supported; EnvVarConfigProvider, FileConfigProvider and "+
		"DirectoryConfigProvider are", p.class)
}

// allowedPaths are the files and directories that a provider may read, with all that is below them.
// nil allows every path.
type allowedPaths []string

func newAllowedPaths(given map[string]string, property string) (allowedPaths, error) {
	if given[property] == "" {
		return nil, nil
	}
	var allowed allowedPaths
	for _, path := range strings.Split(given[property], ",") {
		if !filepath.IsAbs(path) || !exists(path) {
			return nil, wrongValue(property, path, "absolute paths that exist, comma-separated"+misreadHint(path))
		}
		allowed = append(allowed, filepath.Clean(path))
	}
	return allowed, nil
}

func (a allowedPaths) has(path string) bool {
	path = filepath.Clean(path)
	return a == nil || slices.ContainsFunc(a, func(allowed string) bool {
		return path == allowed || strings.HasPrefix(path, strings.TrimSuffix(allowed, "/")+"/")
	})
}
