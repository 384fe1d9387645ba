package zkserver

import (
	"strings"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// validPath reports whether ZooKeeper allows the path, and the store can hold it.
func validPath(path string) bool { return len(path) <= maxPathBytes && zkproto.CheckPath(path) == nil }

// splitPath returns the parent's path and the last name. ok is false for a path without a
// slash or with a NUL. ZooKeeper rejects these before any other check.
func splitPath(path string) (parent, name string, ok bool) {
	slash := strings.LastIndexByte(path, '/')
	if slash < 0 || strings.IndexByte(path, 0) >= 0 {
		return "", "", false
	}
	if slash == 0 {
		return "/", path[1:], true
	}
	return path[:slash], path[slash+1:], true
}

// reservedPaths are the nodes that the server itself creates, parents first. They cannot be deleted.
var reservedPaths = []string{"/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config"}
