// Package protocol holds what all of Kafka's requests have in common: frames, headers, API keys,
// and the names of topics and partitions.
//
// The requests and responses themselves are franz-go's kmsg types. Produce and Fetch are the
// exceptions: their handlers read the fields directly from the frame, without allocating. Before
// kmsg decodes a request, this package checks that the frame has enough bytes for every count in it,
// so that a false count cannot cause a huge allocation. The check follows the request's "shape", which
// lists its fields in their order on the wire. Responses that a broker reads have shapes too.
// shape_table.go explains their notation.
package protocol
