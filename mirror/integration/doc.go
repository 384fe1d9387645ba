// Package integration tests mirrors between simulated clusters.
package integration
