//go:build !linux

package mounts

// Read returns an empty table, because only Linux has mountinfo files.
func Read(string) Table { return nil }
