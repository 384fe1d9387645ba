package imageenv

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Each of the replaced images has its own default log directory. This file finds the one that a container was set up for, so
// that the broker neither overlooks existing data nor writes outside of the volume.

// The default log directories of the images.
const (
	standardData     = "/var/lib/kafka/data" // Confluent's, and ours
	bitnamiData      = "/bitnami/kafka/data"
	wurstmeisterData = "/kafka/kafka-logs-" // a prefix, to which the host name is appended
)

// apacheData are the default log directories of apache/kafka. It uses the first if the container has no settings at all, and
// otherwise the second.
var apacheData = []string{"/tmp/kraft-combined-logs", "/tmp/kafka-logs"}

// Directories returns the log directories. If the operator has named none, it sets log.dirs to the default
// of the image that the container was set up for: the one that has data, or else the one on a volume.
func (c *Container) Directories() ([]string, error) {
	if c.Properties.has("log.dirs") {
		return directoriesIn(c.Properties.value("log.dirs")), nil
	}
	onVolumes, withData := c.defaultDirectories()
	if named := directoriesIn(c.Properties.value("log.dir")); len(named) > 0 {
		// Only Apache's image obeys an environment variable for log.dir. The other images set log.dirs, which overrides log.dir.
		// So the variable may have had no effect so far, and the data may be in a default directory. Obeying the variable now
		// would start an empty broker beside that data.
		setByVariable := c.sources["log.dir"] != ""
		if len(withData) > 0 && setByVariable && !slices.ContainsFunc(named, HasData) {
			return nil, fmt.Errorf("%s names a new directory, but the data of a broker is in %s: "+
				"set KAFKA_LOG_DIRS to the one that you mean", c.sources["log.dir"], withData[0])
		}
		return named, nil
	}
	dir, err := c.chooseDefaultDirectory(onVolumes, withData)
	if err != nil {
		return nil, err
	}
	if strings.HasPrefix(dir, c.path(wurstmeisterData)) {
		c.sampleDefaults = true // wurstmeister's image takes its defaults from Kafka's sample server.properties
	}
	if dir != c.path(standardData) {
		c.Note("the log directory is %s, as in the image that Gracchus replaces", dir)
	}
	c.Properties["log.dirs"] = dir
	return []string{dir}, nil
}

// chooseDefaultDirectory prefers the default directory that has data, and then one on a volume.
func (c *Container) chooseDefaultDirectory(onVolumes, withData []string) (string, error) {
	switch {
	case len(withData) > 1:
		return "", fmt.Errorf("the data of a broker is in %s: set KAFKA_LOG_DIRS to the one that you mean",
			strings.Join(withData, ", and in "))
	case len(withData) == 1:
		dir := withData[0]
		if len(onVolumes) > 0 && dir == c.path(standardData) {
			c.warn("the data is in %s, and not in the volume for %s: to keep it there, stop the broker and move it", dir, onVolumes[0])
		}
		return dir, nil
	case len(onVolumes) > 0:
		return onVolumes[0], nil
	case c.replacesBitnami && !c.onVolume(standardData) && exists(c.path("/bitnami")):
		// The container is set up for Bitnami's image, and has no volume for data, not even at standardData.
		return c.path(bitnamiData), nil
	default:
		return c.path(standardData), nil
	}
}

func directoriesIn(list string) (dirs []string) {
	for _, dir := range splitAtAny(list, ",") {
		dir = strings.TrimSpace(dir)
		if dir != "" {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// defaultDirectories returns the images' default directories that the operator has put on a volume, and those that have data.
// standardData is never in onVolumes: our image declares a volume there, so that volume need not be the operator's choice.
func (c *Container) defaultDirectories() (onVolumes, withData []string) {
	if c.onVolume(bitnamiData) {
		onVolumes = append(onVolumes, c.path(bitnamiData))
	}
	candidates := []string{c.path(bitnamiData), c.path(standardData)}
	for _, dir := range apacheData {
		if c.onVolume(dir) { // without a volume, /tmp loses its data with the container
			candidates = append(candidates, c.path(dir))
			if c.mounts.Of(dir).Point == dir { // mounted exactly there; a volume for all of /tmp is rarely meant for records
				onVolumes = append(onVolumes, c.path(dir))
			}
		}
	}
	if c.onVolume("/kafka") { // the volume of wurstmeister's image
		current, existing := c.wurstmeisterDirectories()
		candidates = append(candidates, existing...)
		// A volume that has files, but no log directory, has another purpose.
		entries, _ := os.ReadDir(c.path("/kafka"))
		hasFiles := slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() != "lost+found" })
		if len(existing) > 0 || !hasFiles {
			onVolumes = append(onVolumes, current)
		}
	}
	return onVolumes, distinctWithData(candidates)
}

// distinctWithData returns those of the candidates that have data.
func distinctWithData(candidates []string) (withData []string) {
	for _, dir := range candidates {
		// One volume may be mounted at two of the paths.
		if HasData(dir) && !slices.ContainsFunc(withData, func(other string) bool { return sameFile(dir, other) }) {
			withData = append(withData, dir)
		}
	}
	return withData
}

// wurstmeisterDirectories returns the log directory for the container's current host name, and the existing directories that may
// have the data. A new container has a new host name, so the data may be under an earlier name.
func (c *Container) wurstmeisterDirectories() (current string, existing []string) {
	hostname, _ := os.Hostname()
	current = c.path(wurstmeisterData + cmp.Or(c.env["HOSTNAME"], hostname))
	if HasData(current) { // the directory with the current name wins
		return current, []string{current}
	}
	existing, _ = filepath.Glob(c.path(wurstmeisterData) + "*")
	return current, existing
}

func (c *Container) onVolume(path string) bool { return c.mounts.Of(path).Point != "/" }

func hasMeta(dir string) bool { return exists(filepath.Join(dir, "meta.properties")) }

// HasData reports whether a broker or the built-in ZooKeeper has used a directory. A directory that this
// user may not read counts as used, so that the start fails there instead of going on with an empty one.
func HasData(dir string) bool {
	return slices.ContainsFunc([]string{"meta.properties", "gracchus-zookeeper.db"}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil || errors.Is(err, fs.ErrPermission)
	})
}

func sameFile(a, b string) bool {
	first, err1 := os.Stat(a)
	second, err2 := os.Stat(b)
	return err1 == nil && err2 == nil && os.SameFile(first, second)
}
