package plan

import "github.com/gracchus-mq/gracchus/internal/text"

// List returns ids with commas between them.
func List(ids []int32) string { return text.Join(ids, ",") }

// Size returns a number of bytes for people, such as "1.5 GB".
func Size(bytes int64) string { return text.Bytes(bytes, text.OneDecimal) }
