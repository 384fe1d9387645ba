package records

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/recordjson"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

// "produce --format json" reads the lines of "consume --format json" and of "kcat -J". kcat writes "payload" for "value", and
// "ts" for "timestamp". The parser here is stricter than encoding/json, so that no data is lost silently: it refuses unknown
// fields, repeated fields and invalid Unicode.

// recordFields are the fields that a record may have.
var recordFields = []string{
	"key", "keyBase64", "value", "valueBase64", "payload", "headers", "timestamp", "ts",
	// These say where the record was. They are ignored, because the new topic may have fewer partitions.
	"topic", "partition", "offset", "broker", "tstype",
	// These only explain the bytes of the key and the value, and are ignored too.
	"keySchema", "keyDecoded", "valueSchema", "valueDecoded",
}

// parseJSONRecord reads a line of --format json.
func parseJSONRecord(line []byte) (*kgo.Record, error) {
	const form = `write {"key": …, "value": …}`
	if !utf8.Valid(line) {
		return nil, errors.New(`it is not UTF-8; convert the input, or write other bytes in "keyBase64" and "valueBase64"`)
	}
	var whole json.RawMessage
	if err := json.Unmarshal(line, &whole); err != nil {
		return nil, fmt.Errorf("it is no record in JSON (%w); %s", err, form)
	}
	if whole[0] != '{' {
		return nil, errors.New("it is no record in JSON; " + form)
	}
	if hasLoneSurrogate(whole) {
		return nil, errors.New(`it has a \u escape with half of a surrogate pair, which UTF-8 cannot hold`)
	}
	o, err := parseObject(whole, recordFields)
	if err != nil {
		return nil, fmt.Errorf("%w; %s, or leave out --format json to write each line as a value", err, form)
	}
	r := &kgo.Record{}
	r.Key, err = o.content("key")
	if err != nil {
		return nil, err
	}
	r.Value, err = o.recordValue()
	if err != nil {
		return nil, err
	}
	r.Timestamp, err = o.timestamp()
	if err != nil {
		return nil, err
	}
	r.Headers, err = parseHeaders(o["headers"])
	return r, err
}

// hasLoneSurrogate reports whether valid JSON has a \u escape with only one half of a surrogate pair.
func hasLoneSurrogate(text []byte) bool {
	for {
		i := bytes.IndexByte(text, '\\')
		if i < 0 {
			return false
		}
		first, rest := cutCodeUnit(text[i:])
		if !utf16.IsSurrogate(first) {
			text = text[i+2:] // skips the backslash and the escaped character, which may be a backslash too
			continue
		}
		second, rest := cutCodeUnit(rest)
		if utf16.DecodeRune(first, second) == utf8.RuneError {
			return true
		}
		text = rest
	}
}

// cutCodeUnit reads the UTF-16 code unit of the \uXXXX with which b begins. It returns 0 if b begins otherwise.
func cutCodeUnit(b []byte) (unit rune, rest []byte) {
	digits, isEscape := bytes.CutPrefix(b, []byte(`\u`))
	if !isEscape {
		return 0, b
	}
	n, _ := strconv.ParseUint(string(digits[:4]), 16, 16) // valid JSON has four digits here
	return rune(n), digits[4:]
}

// recordValue returns the value of a record. A tombstone needs an explicit "value":null, because it deletes data.
func (o jsonObject) recordValue() ([]byte, error) {
	const tombstone = `write "value":null for a tombstone`
	has := func(field string) bool { return o[field] != nil } // also true for an explicit null
	switch {
	case !has("payload") && !has("value") && isNull(o["valueBase64"]):
		return nil, errors.New(`it has no "value"; ` + tombstone)
	case !has("payload"):
		return o.content("value")
	case has("value") || has("valueBase64"):
		return nil, errors.New(`it has both "value" and "payload"; keep one of them`)
	case isNull(o["payload"]):
		return nil, errors.New(`its "payload" is null; ` + tombstone)
	}
	return o.text("payload")
}

// timestamp returns the time of a record, or the zero time if it has none.
func (o jsonObject) timestamp() (t time.Time, err error) {
	if err := o.checkNotBoth("timestamp", "ts"); err != nil {
		return t, err
	}
	timestampIsEmpty := isNull(o["timestamp"]) || string(o["timestamp"]) == `""`
	switch {
	case !timestampIsEmpty:
		t, err = o.timestampField()
	case isNull(o["ts"]), string(o["ts"]) == "-1": // −1 is Kafka's value for no timestamp
		return t, nil
	default:
		t, err = o.tsField()
	}
	if err != nil {
		return t, err
	}
	if t.Unix() < 0 || t.After(time.Unix(0, math.MaxInt64)) { // package kgo counts in nanoseconds
		return t, errors.New("its timestamp must be from 1970 to 2262")
	}
	return t, nil
}

// timestampField parses "timestamp", which is a number of ms or a string in RFC 3339.
func (o jsonObject) timestampField() (t time.Time, err error) {
	raw := string(o["timestamp"])
	if _, numberErr := strconv.ParseUint(raw, 10, 64); numberErr == nil {
		// ParseTimeOrAgo refuses a number that looks like seconds instead of milliseconds.
		if t, err = timetext.ParseTimeOrAgo(raw, time.Now()); err != nil {
			return t, fmt.Errorf("its timestamp: %w", err)
		}
		return t, nil
	}
	text, err := o.text("timestamp")
	if err != nil {
		return t, errors.New(`"timestamp" must be a string, a whole number of ms since 1970, or null`)
	}
	if t, err = time.Parse(time.RFC3339Nano, string(text)); err != nil {
		return t, fmt.Errorf("its timestamp %.100q is none; write it as %s", text, recordjson.TimeLayout)
	}
	return t, nil
}

// tsField parses kcat's "ts".
func (o jsonObject) tsField() (time.Time, error) {
	ms, err := strconv.ParseInt(string(o["ts"]), 10, 64)
	if err != nil {
		return time.Time{}, errors.New(`"ts" must be a whole number of ms since 1970`)
	}
	return time.UnixMilli(ms), nil
}
