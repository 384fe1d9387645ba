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
// Package protocol/report defines what a report is. Packages mirror, share, relay and tiering define the words of their
// subjects. Each report has a function …Report, which returns its value or nil for none. It may have a function …Rights, which
// authorizes it first (see configReport). Both get a describedResource, which is one resource of the request.
//
// Several handlers have the same fields. view is the broker's metadata cache. codes converts errors to Kafka's error codes. catchUp
// waits until this broker has applied what it has written to ZooKeeper, so that a client sees its change with its next request.
//
// A role is that of leader or follower of a partition in one leader epoch. The broker gets its roles with LeaderAndIsr.
//
// Package server defines what a handler can do with its request. A [server.Verdict] has one decision of the ACLs for each name,
// and nil allows all. During Request.Yield, a request does not count for its API's limit of concurrent requests. After
// Request.Pause, its time does not count for the client's quota.
package api
