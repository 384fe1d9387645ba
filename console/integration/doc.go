// Package integration tests the pages and actions of the console against running brokers.
package integration
