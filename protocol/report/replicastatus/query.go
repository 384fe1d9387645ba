package replicastatus

import (
	"encoding/json"
	"strings"
)

// encodeQuery returns the name of the report for a query: the prefix, followed by the query as JSON.
func encodeQuery(prefix string, query any) string {
	encoded, _ := json.Marshal(query) // no field can fail
	return prefix + string(encoded)
}

// parseQuery refuses unknown fields, because a later release may use them for other commands, or to acknowledge less.
func parseQuery[Q any](prefix, name string) (query Q, err error) {
	decoder := json.NewDecoder(strings.NewReader(strings.TrimPrefix(name, prefix)))
	decoder.DisallowUnknownFields()
	err = decoder.Decode(&query)
	return query, err
}
