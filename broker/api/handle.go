package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
)

// maxElements is how many elements the arrays of a client's request may always have: topics,
// partitions, names. To decode, look up and encode one takes some hundreds of bytes, and a frame of
// 1 MiB has room for half a million of the smallest. Larger requests may have more elements, if
// these have a realistic size.
const maxElements = 50_000

// minElementBytes is the minimum average size of the elements in a request with more than
// maxElements. The smallest realistic ones are those of OffsetCommit: a topic with a name of five
// letters and one partition are two elements in 26 bytes.
const minElementBytes = 12

// maxElementsIn returns how many elements a request may have whose body has this many bytes.
func maxElementsIn(body int) int { return max(maxElements, body/minElementBytes) }

const (
	// The memory in bytes that an element, a number in an array, and any byte of a request may take
	// until the response is sent. Measured for the most expensive requests.
	elementCost = 1300
	numberCost  = 200
	byteCost    = 4
	// bodyCost is the maximum memory for each byte of a request whose elements are the smallest
	// possible. They cost less than elementCost each.
	bodyCost = 64
	// smallBody is the size of requests for which no memory is reserved.
	smallBody = 4 << 10
	// minControllerElementBytes is the minimum average size of an element in requests of the
	// controller. A topic with a name of one letter and one partition are two elements in 14 bytes
	// in StopReplica, and larger in the others. Without names a topic takes 3 bytes. With an
	// unknown tagged field it takes 5, and needs 400 bytes of memory.
	minControllerElementBytes = 4
	// fetchCost is the memory for a partition of a Fetch request while its handler runs.
	fetchCost = 700
)

// tooManyElements returns the error for a request with too many elements.
func tooManyElements(n, body int) error {
	return fmt.Errorf("%d in %d bytes: %w: at most %d are allowed", n, body, protocol.ErrTooManyElements, maxElementsIn(body))
}

// decoded makes a server.Handler of a function that fills in a response, which has Kafka's defaults at
// first. An error closes the connection. So does a request that cannot be decoded, as in Kafka, or that
// has more elements than maxElementsIn allows.
func decoded[Q kmsg.Request, S kmsg.Response](handle func(context.Context, *server.Request, Q, S) error) server.Handler {
	return decodedWithin(maxElementsIn, handle)
}

// decodedFromController is decoded for requests of the controller. They can have every partition of
// the cluster, and may have as many more elements as fit their bytes in reality.
func decodedFromController[Q kmsg.Request, S kmsg.Response](handle func(context.Context, *server.Request, Q, S) error) server.Handler {
	return decodedWithin(maxControllerElementsIn, handle)
}

func maxControllerElementsIn(body int) int { return maxElements + body/minControllerElementBytes }

// decodedWithin is decoded with another limit: elements returns how many elements a request may
// have whose body has this many bytes.
func decodedWithin[Q kmsg.Request, S kmsg.Response](elements func(body int) int, handle func(context.Context, *server.Request, Q, S) error) server.Handler {
	return func(ctx context.Context, r *server.Request) error {
		m, err := decode(ctx, r, elements(len(r.Body)))
		if err != nil {
			return err
		}
		resp := m.ResponseKind()
		if err := handle(ctx, r, m.(Q), resp.(S)); err != nil {
			return err
		}
		r.Respond(resp)
		return nil
	}
}

// decode decodes a request of at most that many elements. It first checks all counts, and reserves
// the memory that the request and its response need.
func decode(ctx context.Context, r *server.Request, elements int) (kmsg.Request, error) {
	has, err := protocol.CheckRequest(r.Header, r.Body, elements)
	if err != nil {
		return nil, err
	}
	if n := len(r.Body); n > smallBody {
		if err := r.Reserve(ctx, min(n*bodyCost, has.Elements*elementCost+has.Numbers*numberCost+n*byteCost)); err != nil {
			return nil, err
		}
	}
	return protocol.DecodeChecked(r.Header, r.Body)
}
