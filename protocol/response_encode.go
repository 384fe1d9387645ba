package protocol

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// ErrLongString means that a message cannot be encoded. kmsg shows that by returning nil.
var ErrLongString = errors.New("a string has more than 32,767 bytes")

// AppendResponse appends the body of a response, whose version is set. dst has the header. The error wraps ErrLongString.
func AppendResponse(dst []byte, resp kmsg.Response) ([]byte, error) {
	if configs, ok := resp.(*kmsg.DescribeConfigsResponse); ok && configs.IsFlexible() {
		return appendFlexibleConfigs(dst, configs), nil
	}
	encoded := resp.AppendTo(dst)
	if encoded == nil {
		return dst, fmt.Errorf("encode the response to %v: %w", APIKey(resp.Key()), ErrLongString)
	}
	return encoded, nil
}

// appendFlexibleConfigs encodes version 4 of DescribeConfigs, without tagged fields. A report (package report) is the value of a
// setting, and can be longer than Kafka's strings. The flexible encoding has room for it, and kmsg reads it, but does not write it.
func appendFlexibleConfigs(b []byte, resp *kmsg.DescribeConfigsResponse) []byte {
	const flexible = true
	b = wire.AppendInt32(b, resp.ThrottleMillis)
	b = wire.AppendArrayLen(b, len(resp.Resources), flexible)
	for _, resource := range resp.Resources {
		b = wire.AppendInt16(b, resource.ErrorCode)
		b = wire.AppendNullableString(b, resource.ErrorMessage, flexible)
		b = append(b, byte(resource.ResourceType))
		b = wire.AppendString(b, resource.ResourceName, flexible)
		b = wire.AppendArrayLen(b, len(resource.Configs), flexible)
		for i := range resource.Configs {
			b = appendFlexibleConfig(b, &resource.Configs[i])
		}
		b = wire.AppendNoTags(b, flexible)
	}
	return wire.AppendNoTags(b, flexible)
}

func appendFlexibleConfig(b []byte, c *kmsg.DescribeConfigsResponseResourceConfig) []byte {
	const flexible = true
	b = wire.AppendString(b, c.Name, flexible)
	b = wire.AppendNullableString(b, c.Value, flexible)
	b = wire.AppendBool(b, c.ReadOnly)
	b = append(b, byte(c.Source))
	b = wire.AppendBool(b, c.IsSensitive)
	b = wire.AppendArrayLen(b, len(c.ConfigSynonyms), flexible)
	for _, synonym := range c.ConfigSynonyms {
		b = wire.AppendString(b, synonym.Name, flexible)
		b = wire.AppendNullableString(b, synonym.Value, flexible)
		b = append(b, byte(synonym.Source))
		b = wire.AppendNoTags(b, flexible)
	}
	b = append(b, byte(c.ConfigType))
	b = wire.AppendNullableString(b, c.Documentation, flexible)
	return wire.AppendNoTags(b, flexible)
}
