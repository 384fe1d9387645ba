// Package vfstest has file systems for tests. [Mem] is in memory and can simulate a power loss or a full disk. [Faults] wraps another
// file system and makes its operations fail or hang. In a Mem, a directory has its current entries (names) and its durable ones (disk).
// A file has its current content (data), its durable content (durable), and the operations between them (unsynced).
//
// The package is not a public API: it may change in any release.
package vfstest
