package kafkatools

import (
	"fmt"
	"maps"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/cli/output"
)

// formatter turns records into lines, as Kafka's DefaultMessageFormatter does.
type formatter struct {
	fields                  []field
	betweenFields, lineEnd  string
	betweenHeaders, null    string
	key, value, headerValue deserializer
	escapes                 bool // the output is a terminal
}

// field appends one part of a record to a line.
type field func(line []byte, r *kgo.Record) ([]byte, error)

// formatterOf returns the formatter that the options of kafka-console-consumer ask for.
func formatterOf(c *call) (*formatter, error) {
	switch class := c.get("formatter"); {
	case kafkaClass(class) == "NoOpMessageFormatter":
		return &formatter{}, nil
	case class != "" && kafkaClass(class) != "DefaultMessageFormatter":
		return nil, fmt.Errorf("this kafka-console-consumer cannot load the --formatter %s; "+
			"use gracchus consume --schema-registry for schemas, and gracchus group describe for offsets", class)
	}
	properties, err := readProperties(c.get("formatter-config"))
	if err != nil {
		return nil, err
	}
	for _, part := range []string{"key", "value"} {
		if class := c.get(part + "-deserializer"); class != "" {
			properties[part+".deserializer"] = class
		}
	}
	maps.Copy(properties, c.optionProperties("property", "formatter-property"))
	f, err := newFormatter(properties)
	if err != nil {
		return nil, err
	}
	c.warn(format(properties).warnings()...)
	return f, nil
}

// newFormatter removes the properties that it uses from p, so that the caller can warn of the rest.
func newFormatter(p format) (f *formatter, err error) {
	f = &formatter{
		betweenFields:  p.take("key.separator", "\t"),
		lineEnd:        p.take("line.separator", "\n"),
		betweenHeaders: p.take("headers.separator", ","),
		null:           p.take("null.literal", "null"),
	}
	for name, target := range map[string]*deserializer{"key": &f.key, "value": &f.value, "headers": &f.headerValue} {
		*target, err = takeDeserializer(p, name+".deserializer")
		if err != nil {
			return nil, err
		}
	}
	add := func(name string, appendField field) {
		if p.takeBool("print."+name, name == "value") {
			f.fields = append(f.fields, appendField)
		}
	}
	add("timestamp", appendTimestamp)
	add("partition", numberField("Partition:", func(r *kgo.Record) int64 { return int64(r.Partition) }))
	add("offset", numberField("Offset:", func(r *kgo.Record) int64 { return r.Offset }))
	add("delivery", textField("Delivery:NOT_PRESENT")) // only share groups count deliveries
	add("epoch", textField("Epoch:NOT_PRESENT"))       // Kafka's console consumer drops the epoch before it formats a record
	add("headers", f.appendHeaders)
	add("key", func(line []byte, r *kgo.Record) ([]byte, error) { return f.appendContent(line, r.Key, f.key) })
	add("value", func(line []byte, r *kgo.Record) ([]byte, error) { return f.appendContent(line, r.Value, f.value) })
	return f, nil
}

// line appends a record to an empty buffer. It returns nil with an error.
func (f *formatter) line(line []byte, r *kgo.Record) (_ []byte, err error) {
	for i, appendField := range f.fields {
		line, err = appendField(line, r)
		if err != nil {
			return nil, err
		}
		if i < len(f.fields)-1 {
			line = append(line, f.betweenFields...)
		} else {
			line = append(line, f.lineEnd...)
		}
	}
	return line, nil
}

func textField(text string) field {
	return func(line []byte, _ *kgo.Record) ([]byte, error) { return append(line, text...), nil }
}

func numberField(label string, number func(r *kgo.Record) int64) field {
	return func(line []byte, r *kgo.Record) ([]byte, error) {
		return strconv.AppendInt(append(line, label...), number(r), 10), nil
	}
}

func appendTimestamp(line []byte, r *kgo.Record) ([]byte, error) {
	switch r.Attrs.TimestampType() {
	case 0:
		return fmt.Appendf(line, "CreateTime:%d", r.Timestamp.UnixMilli()), nil
	case 1:
		return fmt.Appendf(line, "LogAppendTime:%d", r.Timestamp.UnixMilli()), nil
	}
	return append(line, "NO_TIMESTAMP"...), nil
}

func (f *formatter) appendHeaders(line []byte, r *kgo.Record) (_ []byte, err error) {
	if len(r.Headers) == 0 {
		return append(line, "NO_HEADERS"...), nil
	}
	for i, h := range r.Headers {
		if i > 0 {
			line = append(line, f.betweenHeaders...)
		}
		line = f.appendData(line, []byte(h.Key+":"))
		line, err = f.appendContent(line, h.Value, f.headerValue)
		if err != nil {
			return nil, err
		}
	}
	return line, nil
}

// appendContent appends a key or a value. Unlike Kafka, it does not pass the text that stands for null through the deserializer: that
// would fail, or print a number that is not in the record.
func (f *formatter) appendContent(line, content []byte, deserialize deserializer) ([]byte, error) {
	if content == nil {
		return append(line, f.null...), nil
	}
	shown, err := deserialize(content)
	if err != nil {
		return nil, err
	}
	return f.appendData(line, shown), nil
}

func (f *formatter) appendData(line, data []byte) []byte {
	if f.escapes {
		return output.AppendPrintable(line, string(data))
	}
	return append(line, data...)
}
