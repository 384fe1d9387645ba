package console

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/schemas"
	"github.com/gracchus-mq/gracchus/console/search"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

const (
	// maxReaders is how many pages may read messages at a time. As many downloads may run beside them. The limit is low,
	// because each may hold a whole batch in memory.
	maxReaders = 2
	// schemaWait is how long a page waits for all of its schemas. After that it decodes with those that are known.
	schemaWait = 4 * time.Second
)

// messages reads and decodes messages for pages and downloads. It is safe for concurrent use.
type messages struct {
	registry  *schemas.Registry // the schema registry; may be nil, which its methods allow
	reading   *budget.Slots
	downloads *budget.Slots
	following *budget.Slots // limits the polls of the "Live" page, which shows messages as they arrive
}

func newMessages(registry *schemas.Registry) *messages {
	return &messages{
		registry:  registry,
		reading:   budget.NewSlots(maxReaders),
		downloads: budget.NewSlots(maxReaders),
		following: budget.NewSlots(maxLivePolls),
	}
}

// open waits until a page may read, and returns a topic that decodes its messages. The caller calls done at the end.
func (ms *messages) open(ctx context.Context, client *kgo.Client, name string) (topic *search.Topic, done func(), err error) {
	if ms.reading.Acquire(ctx) != nil {
		return nil, nil, errBusy
	}
	topic, err = search.Open(ctx, client, name)
	if err != nil {
		ms.reading.Release()
		return nil, nil, err
	}
	wait := schemaWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2) // the page must still read its messages
	}
	schemaCtx, cancel := context.WithTimeout(ctx, wait)
	ms.setDecoder(schemaCtx, topic)
	return topic, func() {
		cancel()
		ms.reading.Release()
	}, nil
}

// setDecoder makes a topic decode its messages. The decoder waits for the registry only until ctx ends.
func (ms *messages) setDecoder(ctx context.Context, topic *search.Topic) {
	// A decoder that waits for a registry must not hold the decompression memory that the broker's producers share.
	// So the topic decompresses into a private copy.
	topic.CopyBeforeDecoding = ms.registry != nil
	topic.Decoder = func(content []byte, isKey bool) *schemas.Decoded {
		return ms.registry.Decode(ctx, schemas.Place{Topic: topic.Name, IsKey: isKey}, content)
	}
}
