package console

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/admin/schemas"
	"github.com/gracchus-mq/gracchus/broker/console/search"
)

// schemaWait is how long a page waits for all of its schemas. After that it decodes with those that are known.
const schemaWait = 4 * time.Second

const noRegistry = "To decode it, set gracchus.schema.registry.url in the broker's properties."

// decodeFor makes a topic decode its messages for one page. The caller calls done at the end.
func (c *Console) decodeFor(ctx context.Context, topic *search.Topic) (done func()) {
	wait := schemaWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2) // the page must still read its messages
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	topic.DecoderWaits = c.cfg.Schemas != nil
	topic.Decoder = c.decoder(ctx, topic.Name)
	return cancel
}

func (c *Console) decoder(ctx context.Context, topic string) search.Decoder {
	return func(content []byte, isKey bool) *schemas.Decoded {
		return c.cfg.Schemas.Decode(ctx, schemas.Place{Topic: topic, IsKey: isKey}, content)
	}
}

// failed reports whether something is wrong with a record, its schema or the registry.
func failed(d *schemas.Decoded) bool {
	return d != nil && d.Err != nil && !errors.Is(d.Err, schemas.ErrNoRegistry)
}

func schemaName(d *schemas.Decoded) string {
	if d.Format == "" {
		return fmt.Sprintf("Schema %d", d.ID)
	}
	return fmt.Sprintf("%s %d", d.Format, d.ID)
}

// decodingNotes returns the first few causes why messages of a list are not decoded.
func decodingNotes(found *search.Page) (notes []string) {
	const most = 3
	if found.Undecoded != nil {
		notes = append(notes, "Some messages were only searched as bytes, because "+found.Undecoded.Error()+".")
	}
	for _, m := range found.Messages {
		for _, d := range []*schemas.Decoded{m.Key.Decoded, m.Value.Decoded} {
			if !failed(d) || len(notes) == most || errors.Is(d.Err, found.Undecoded) {
				continue
			}
			if note := sentence(d.Err.Error()); !slices.Contains(notes, note) {
				notes = append(notes, note)
			}
		}
	}
	return notes
}
