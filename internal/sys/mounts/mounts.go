// Package mounts tells on which mount a path lies. It reads Linux's mountinfo.
package mounts

import "strings"

// OwnFile lists the mounts that this process sees.
const OwnFile = "/proc/self/mountinfo"

// Mount is a mounted file system, or a part of one.
type Mount struct {
	Point string // where it is mounted
	Root  string // the directory of the file system that appears at Point
	Type  string // such as tmpfs
}

// Table has the mounts in the kernel's order: a later one covers an earlier one.
type Table []Mount

// Of returns the mount of a clean absolute path, which need not exist. That is the last mount with the longest mount point that
// contains the path.
func (t Table) Of(path string) Mount {
	found := Mount{Point: "/"}
	for _, m := range t {
		if Below(path, m.Point) && len(m.Point) >= len(found.Point) {
			found = m
		}
	}
	return found
}

// Below reports whether a clean path is dir, or lies in it.
func Below(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}
