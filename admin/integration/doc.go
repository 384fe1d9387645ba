// Package integration tests admin and its subpackages against running brokers.
package integration
