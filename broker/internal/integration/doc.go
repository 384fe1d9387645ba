// Package integration tests the packages in broker/internal within running brokers.
package integration
