// Package protocol holds what all of Kafka's requests have in common: frames, headers, API keys,
// and the names of topics, partitions and principals.
//
// The requests and responses themselves are franz-go's kmsg types. Produce and Fetch are the exceptions: their handlers read the fields
// directly from the frame, without allocating. Before kmsg decodes a request, this package checks that the frame has enough bytes for
// every count in it, so that a false count cannot cause a huge allocation. The check follows the request's "shape", which lists its
// fields in their order on the wire. Responses that a broker reads have shapes too. In the files shape_*.go, request(3, ...) and
// response(3, ...) describe the versions up to 3. A list is an array of structures, an array has a simple type, and a group is one
// structure. since and until give the first and the last version of a field. tagged(0, 12) is a field with tag 0, from version 12 on.
// shape_table.go has the whole notation.
package protocol
