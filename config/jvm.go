package config

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/internal/java/jvm"
	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// JVM has the settings that Kafka takes from the options of its Java process, and not from
// server.properties. They are in environment variables such as KAFKA_OPTS and JAVA_TOOL_OPTIONS.
type JVM struct {
	Properties map[string]string       // Java system properties
	logins     map[string][]jaas.Entry // the sections of the file that java.security.auth.login.config names
}

// readJVM reads the options in the environment of this process.
func readJVM() (JVM, error) { return jvmOf(os.Getenv) }

// jvmOf reads the Java options from environment variables, and parses the JAAS login file if they name one.
func jvmOf(getenv func(name string) string) (JVM, error) {
	options, err := jvm.Read(getenv)
	if err != nil {
		return JVM{}, err
	}
	j := JVM{Properties: options.Properties}
	// jvm.LoginFile is the property java.security.auth.login.config. Errors name the environment variable that has set it.
	variable := options.Sources[jvm.LoginFile]
	loginFileError := func(file string, err error) error {
		return fmt.Errorf("%s: %s: %s: %w", variable, jvm.LoginFile, file, err)
	}
	// Java allows -Djava.security.auth.login.config==FILE, with a second "=", to exclude other login files. The broker reads
	// no others anyway.
	name := strings.TrimPrefix(j.Properties[jvm.LoginFile], "=")
	if name == "" {
		return j, nil
	}
	path, err := pathOf(name)
	if err != nil {
		return j, loginFileError(name, err)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return j, fmt.Errorf("%s: %s: %w", variable, jvm.LoginFile, cannotRead(path, err))
	}
	text, err := properties.Text(content)
	if err != nil {
		return j, loginFileError(path, err)
	}
	// Values in the login file can refer to system properties, as in ${user.home}.
	known := systemProperties()
	maps.Copy(known, j.Properties)
	if j.logins, err = jaas.ParseFile(text, known); err != nil {
		return j, loginFileError(path, err)
	}
	return j, nil
}

// pathOf returns the path of the login file. As in Java, name is a path, or a URL such as file:/etc/jaas.conf. Only URLs of
// local files are supported.
func pathOf(name string) (string, error) {
	scheme, _, isURL := strings.Cut(name, ":")
	if !isURL || strings.ContainsRune(scheme, '/') { // a path may have a colon too, as in /etc/a:b
		return name, nil
	}
	location, err := url.Parse(name)
	if err != nil || !strings.EqualFold(location.Scheme, "file") || location.Host != "" || location.Path == "" {
		return "", errors.New("a URL is not supported; give the path of a file")
	}
	return location.Path, nil
}

// systemProperties returns those properties that Java sets itself and that login files use.
func systemProperties() map[string]string {
	all := map[string]string{"file.separator": "/", "path.separator": ":", "java.io.tmpdir": "/tmp"}
	if home, err := os.UserHomeDir(); err == nil {
		all["user.home"] = home
	}
	if dir, err := os.Getwd(); err == nil {
		all["user.dir"] = dir
	}
	return all
}
