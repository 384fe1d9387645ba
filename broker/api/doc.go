// Package api handles Kafka's requests. There is a file for each API, and a table of all routes
// ([Routes]), from which ApiVersions takes the supported versions.
//
// A handler is a method that reads the request, calls the packages that do the work, and fills in the
// response. The handlers of related APIs share a receiver type, which holds their dependencies
// (handlers.go). Only codes.go converts the errors of other packages to Kafka's error codes.
//
// Package kmsg decodes and encodes most requests and responses. Produce and Fetch have their own
// decoders and encoders, which do not allocate. Before kmsg decodes a request, package protocol checks
// that the frame really has as many elements as it announces. A false count thus allocates no memory.
//
// Several handlers have the same fields. view is the broker's metadata cache. codes converts errors to Kafka's error codes. catchUp
// waits until this broker has applied what it has written to ZooKeeper, so that a client sees its change with its next request.
//
// # Requests
//
// Package server passes each handler a [server.Request]. The sender is the client or broker that has sent it.
//
//   - Authorize checks the ACLs and writes to the audit log. Allows only checks them. Restricted is false if no ACLs apply to the
//     sender. A [server.Verdict] has one decision for each name, and nil allows all.
//   - During Yield, a request does not count for its API's limit of concurrent requests. After Pause, its time does not count for
//     the client's quota. Draining is closed when the broker begins to stop.
//   - Reserve takes memory from the budget of all requests. Expect estimates the response's size, so that it is allocated only once.
//
// # Words
//
//   - Each report (package protocol/report) has a function …Report, which returns its value or nil for none. A function …Rights or
//     prepare…Report may authorize it first. It returns grantOnlyReport to give the report alone, or useUsualCheck to demand
//     DESCRIBE_CONFIGS. Both functions get a describedResource, which is one resource of the request.
//   - A hint names a partition's current leader in a response with an error (KIP-951).
//   - A faultable applies the faults (package protocol/fault) to one request, and is nil if none can apply.
//   - A describer is a method of auditor. It runs the handler of the same name, and writes the request's changes to the audit log.
//
// Packages server, replica, mirror, share, relay and tiering define the other words of their subjects.
package api
