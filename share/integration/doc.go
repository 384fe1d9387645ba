// Package integration tests share groups with clients and running brokers.
package integration
