package console

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/admin/schemas"
	"github.com/gracchus-mq/gracchus/console/search"
)

// A key or a value can name a schema in a schema registry. The console then decodes it to a schemas.Decoded, which is nil for other
// keys and values. noRegistry is the advice if the broker has no registry.
const noRegistry = "To decode it, set gracchus.schema.registry.url in the broker's properties."

// failed reports whether something is wrong with a record, its schema or the registry. Having no registry is no failure.
func failed(d *schemas.Decoded) bool {
	return d != nil && d.Err != nil && !errors.Is(d.Err, schemas.ErrNoRegistry)
}

// schemaName returns a name such as "Avro 12", or "Schema 12" if the format is unknown.
func schemaName(d *schemas.Decoded) string {
	if d.Format == "" {
		return fmt.Sprintf("Schema %d", d.ID)
	}
	return fmt.Sprintf("%s %d", d.Format, d.ID)
}

// decodingNotes returns up to three different reasons why messages on a page of search results are not decoded.
func decodingNotes(found *search.Page) (notes []string) {
	const most = 3
	if found.Undecoded != nil { // the error of a message that the search itself could not decode
		notes = append(notes, "Some messages were only searched as bytes, because "+found.Undecoded.Error()+".")
	}
	for _, m := range found.Messages {
		for _, d := range []*schemas.Decoded{m.Key.Decoded, m.Value.Decoded} {
			if !failed(d) || len(notes) == most {
				continue
			}
			if errors.Is(d.Err, found.Undecoded) { // the first note already has this reason
				continue
			}
			if note := sentence(d.Err.Error()); !slices.Contains(notes, note) {
				notes = append(notes, note)
			}
		}
	}
	return notes
}
