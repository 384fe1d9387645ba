// Package apierror has Kafka's errors with texts for clients.
package apierror

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

type apiError struct {
	kind *kerr.Error
	text string
}

// New returns an error that wraps one of Kafka's. Clients get the text, and the code of kind.
func New(kind *kerr.Error, format string, args ...any) error {
	return &apiError{kind, fmt.Sprintf(format, args...)}
}

func (e *apiError) Error() string { return e.text }
func (e *apiError) Unwrap() error { return e.kind }
