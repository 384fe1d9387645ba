// Package vfstest has file systems for tests. [Mem] is in memory and can simulate a power loss or a
// full disk. [Faults] wraps another file system and makes its operations fail or hang.
//
// The package is not a public API: it may change in any release.
package vfstest
