package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file decodes requests for their handlers, and limits the memory that a request can take. The cost of a request depends on
// its elements: the structures and strings in its arrays, such as topics, partitions and names. Decoding, looking up and encoding
// one element can take over a kilobyte, and a frame of 1 MiB has room for half a million of the smallest elements. So the
// elements are counted before a request is decoded.

// baseElementLimit is the number of elements that every request of a client is allowed to have, whatever its size. More are
// allowed only if their average size is realistic; see minElementBytes.
const baseElementLimit = 50_000

// minElementBytes is the minimum average size of the elements in a request with more than baseElementLimit. It is just below the
// smallest realistic size, 13 bytes: in OffsetCommit, a topic with a name of five letters and one partition are two elements in 26 bytes.
const minElementBytes = 12

// maxElementsIn returns how many elements a request may have whose body has this many bytes.
func maxElementsIn(bodyBytes int) int { return max(baseElementLimit, bodyBytes/minElementBytes) }

func tooManyElements(n, bodyBytes int) error {
	return fmt.Errorf("%d in %d bytes: %w: at most %d are allowed", n, bodyBytes, protocol.ErrTooManyElements, maxElementsIn(bodyBytes))
}

// decoded returns a server.Handler that decodes the request, calls handle to fill in the response, and sends it. The
// response starts with Kafka's default values.
// An error of handle closes the connection. As in Kafka, a request that cannot be decoded also closes it. So does a
// request with more elements than maxElementsIn allows.
func decoded[Q kmsg.Request, S kmsg.Response](handle func(context.Context, *server.Request, Q, S) error) server.Handler {
	return decodedWithin(maxElementsIn, handle)
}

// decodedFromController is like the function decoded, for requests of the controller. These can name every partition of the cluster,
// so they get the higher limit of maxControllerElementsIn.
func decodedFromController[Q kmsg.Request, S kmsg.Response](handle func(context.Context, *server.Request, Q, S) error) server.Handler {
	return decodedWithin(maxControllerElementsIn, handle)
}

func maxControllerElementsIn(bodyBytes int) int {
	// This average size refuses forged topics without a name, which take 3 bytes in the request and up to 400 in memory. It accepts
	// the controller's smallest elements, 7 bytes on average: a topic with a name of one letter and its partition in StopReplica.
	const minControllerElementBytes = 4
	return baseElementLimit + bodyBytes/minControllerElementBytes
}

// decodedWithin is like the function decoded, with another limit: elementLimitFor returns how many elements a request of a given
// size may have.
func decodedWithin[Q kmsg.Request, S kmsg.Response](
	elementLimitFor func(bodyBytes int) int, handle func(context.Context, *server.Request, Q, S) error,
) server.Handler {
	return func(ctx context.Context, r *server.Request) error {
		m, err := decode(ctx, r, elementLimitFor(len(r.Body)))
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

const (
	// The memory in bytes that a request can need until its response is sent: for each element, for each number in an
	// array, and for each byte of its body. The values were measured for the most expensive requests.
	elementCost = 1300
	numberCost  = 200
	byteCost    = 4
	// maxCostPerByte is the most memory that any request takes for each byte of its body. It caps the estimate from the three costs
	// above, which is too high for a request of tiny elements: those cost less than elementCost each.
	maxCostPerByte = 64
	// smallBody is the size up to which no memory is reserved for a request.
	smallBody = 4 << 10
)

// decode decodes a request that may have at most elementLimit elements. It first checks all counts, and reserves
// the memory that the request and its response need.
func decode(ctx context.Context, r *server.Request, elementLimit int) (kmsg.Request, error) {
	counts, err := protocol.CheckRequest(r.Header, r.Body, elementLimit)
	if err != nil {
		return nil, err
	}
	if n := len(r.Body); n > smallBody {
		estimate := counts.Elements*elementCost + counts.Numbers*numberCost + n*byteCost
		if err := r.Reserve(ctx, min(n*maxCostPerByte, estimate)); err != nil {
			return nil, err
		}
	}
	return protocol.DecodeChecked(r.Header, r.Body)
}
