// Package integration tests tiered storage with simulated brokers and an S3 server. The tests of full disks and of records
// that are set aside are here too, because they need that server.
package integration
