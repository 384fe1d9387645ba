package audit

import (
	"context"
	"log/slog"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Author says who has sent a request.
type Author struct {
	Principal protocol.Principal
	Host      string // the address of the connection
	Browser   string // if the request comes from a console, the address of its user
	ClientID  string
	Listener  string
	API       protocol.APIKey
}

// Result says whether a change has happened.
type Result string

// The results.
const (
	Done        Result = "done"
	Refused     Result = "refused"     // nothing has changed
	Unconfirmed Result = "unconfirmed" // the change may have happened, or may still happen
)

// Change is what a request has changed in one resource, or was meant to change.
type Change struct {
	Resource string // the type and the name, such as "Topic:orders"
	Values   []Value
	Result   Result
	Error    string // the name of Kafka's error code, or ""
	Reason   string // the text of the error, or ""
	// IsRoutine marks a change that applications also make in their usual work. Such changes have a budget of their own.
	IsRoutine bool
}

// Value is one value of a resource. Old and New are nil if they are unknown or do not apply. The caller hides secrets.
type Value struct {
	Name     string
	Old, New *string
}

const (
	// maxValue is how many bytes of a value or of an error's text are logged.
	maxValue = 1000
	// A change goes on in another line once the values of a line have maxLineValues bytes. It leaves no value out, because a client
	// could then hide one behind many others.
	maxLineValues = 8 << 10
)

// RecordChange writes a change, unless its author's budget is used up.
func (l *Log) RecordChange(by *Author, c *Change) {
	head := append(by.attrs(), slog.String("resource", short(c.Resource)), slog.String("result", string(c.Result)))
	if c.Error != "" {
		head = append(head, slog.String("error", c.Error))
	}
	if c.Reason != "" {
		head = append(head, slog.String("reason", shortValue(c.Reason)))
	}
	payer := accountOf(by, c)
	rest := c.Values
	for part := 1; part == 1 || len(rest) > 0; part++ {
		var values []slog.Attr
		values, rest = takeValues(rest)
		line := head
		if part > 1 || len(rest) > 0 {
			line = append(line, slog.Int("part", part))
		}
		line = append(line, values...)
		if l.budgets.spend(payer, lineFrameBytes+sizeOf(line)) {
			l.output().changes.LogAttrs(context.Background(), slog.LevelInfo, "change", line...)
		}
	}
}

func (a *Author) attrs() []slog.Attr {
	attrs := make([]slog.Attr, 0, 16) // has room for the rest of a usual line
	attrs = append(attrs, slog.String("principal", short(a.Principal.String())))
	if a.Browser == "" {
		attrs = append(attrs, slog.String("host", a.Host))
	} else {
		attrs = append(attrs, slog.String("host", short(a.Browser)), slog.String("via", a.Host))
	}
	return append(attrs, slog.String("client", short(a.ClientID)), slog.String("listener", a.Listener), slog.String("api", a.API.String()))
}

// takeValues returns the attributes of the values that fit into one line, and the other values.
func takeValues(values []Value) (attrs []slog.Attr, rest []Value) {
	size := 0
	for i, v := range values {
		if size >= maxLineValues {
			return attrs, values[i:]
		}
		first := len(attrs)
		if v.Old != nil {
			attrs = append(attrs, slog.String("old."+short(v.Name), shortValue(*v.Old)))
		}
		if v.New != nil {
			attrs = append(attrs, slog.String("new."+short(v.Name), shortValue(*v.New)))
		}
		size += sizeOf(attrs[first:])
	}
	return attrs, nil
}

// These match the parts of a URL that can have a secret. A password can contain any character, also a slash.
var (
	urlLogin = lazyregexp.New(`://\S*@`)
	urlQuery = lazyregexp.New(`(://[^?\s]*\?)\S+`)
)

// shortValue limits the size of a text, and hides the secrets of its URLs.
func shortValue(value string) string {
	if strings.Contains(value, "://") {
		value = urlLogin().ReplaceAllLiteralString(value, "://[hidden]@")
		value = urlQuery().ReplaceAllString(value, "${1}[hidden]")
	}
	return text.Truncate(value, maxValue)
}

// lineFrameBytes is the size of the time, the level and the message of a line.
const lineFrameBytes = 70

// sizeOf returns how many bytes attributes take at most, as text or as JSON.
func sizeOf(attrs []slog.Attr) (size int) {
	const separatorBytes = len(`"":"",`)
	for _, a := range attrs {
		size += escapedSize(a.Key) + escapedSize(a.Value.String()) + separatorBytes
	}
	return size
}

func escapedSize(s string) int {
	size := len(s)
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			size += len(`\u0000`) - 1
		}
	}
	return size
}

func (l *Log) reportMissing(a account, lines int) {
	l.output().changes.Warn("lines are missing", "lines", lines, "reason", "too many "+a.describe(),
		"principal", short(a.principal.String()), "host", a.host)
}
