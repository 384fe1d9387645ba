package schemas

import (
	"fmt"
	"testing"

	"github.com/gracchus-mq/gracchus/admin/schemas/schemastest"
)

// example is a record with a schema that a registry accepts.
type example struct {
	name, schema, payload string
	want                  string   // a part of the JSON and the error
	references            []string // names and texts in turn
}

// fits is the result for a record without an error.
func fits(json string) string { return json + " <nil>" }

func testExamples(t *testing.T, kind string, examples []example) {
	mock := schemastest.Start(t, false)
	r := open(t, mock.URL)
	id := int32(1000)
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			s := schemastest.Schema{Type: kind, Schema: e.schema}
			for i := 0; i < len(e.references); i += 2 {
				id++
				mock.Add(id, schemastest.Schema{Type: kind, Schema: e.references[i+1]})
				s.References = append(s.References, schemastest.Reference{Name: e.references[i], Subject: fmt.Sprint("s", id), Version: 1})
			}
			id++
			mock.Add(id, s)
			wantText(t, r.Decode(t.Context(), Place{}, schemastest.Frame(id, e.payload)), e.want)
		})
	}
}
