// Package api handles Kafka's requests. There is a file for each API, and a table of all routes
// ([Routes]), from which ApiVersions takes the supported versions.
//
// A handler is a method of a type that has the dependencies of related APIs (handlers.go). It reads the
// request, calls the packages below, and fills in the response. Only codes.go converts their errors
// to Kafka's error codes.
//
// Package kmsg decodes and encodes most requests and responses. Produce and Fetch have their own
// decoders and encoders, which do not allocate. Before kmsg allocates memory for a request, all its
// counts are checked against the bytes of the frame, see package protocol.
package api
