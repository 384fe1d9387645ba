package schemas

import (
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// messageOf returns the message type of a Protobuf record, and the message's bytes. payload begins with a list of indexes that name
// the type: [1, 0] is the first nested message of the file's second message.
func (c *protobufCodec) messageOf(payload []byte) (m protoreflect.MessageDescriptor, rest []byte, err error) {
	if c.messages.Len() == 0 {
		return nil, nil, schemaFault{errors.New("it has no message")}
	}
	count, rest := cutVarint(payload)
	if count < 0 || count > maxDepth {
		return nil, nil, errors.New("it lacks the indexes that name its message")
	}
	indexes := make([]int64, max(count, 1)) // a count of 0 is short for the list [0]
	for i := range count {
		indexes[i], rest = cutVarint(rest)
	}
	m, err = c.findMessage(indexes)
	return m, rest, err
}

// cutVarint reads the number with which b begins. It returns −1 and all of b if there is none.
func cutVarint(b []byte) (n int64, rest []byte) {
	n, size := binary.Varint(b)
	if size <= 0 {
		return -1, b
	}
	return n, b[size:]
}

// findMessage returns the message that the indexes name. Writers disagree on whether the indexes count two kinds of messages:
//   - A map entry is the type of the key-value pairs of a map.
//   - A synthetic message is one that the parser has generated for a map or a group in a .proto text. A map entry is not synthetic
//     if the text declares it, or if the schema came as a binary descriptor.
//
// So findMessage tries three numberings. One is probably wrong if it leads to no message, or to a map entry. If all seem wrong, the
// result is that of the first.
func (c *protobufCodec) findMessage(indexes []int64) (protoreflect.MessageDescriptor, error) {
	numberings := []func(protoreflect.MessageDescriptor) bool{
		func(m protoreflect.MessageDescriptor) bool { return !c.isSynthetic[m.FullName()] }, // as in Confluent's deserializer for Java
		func(protoreflect.MessageDescriptor) bool { return true },
		func(m protoreflect.MessageDescriptor) bool { return !m.IsMapEntry() },
	}
	for _, isCounted := range numberings {
		if m, err := c.messageAt(indexes, isCounted); err == nil && !m.IsMapEntry() {
			return m, nil
		}
	}
	return c.messageAt(indexes, numberings[0])
}

// messageAt follows the indexes through the nested messages. An index that could not be read is −1, and matches none.
func (c *protobufCodec) messageAt(
	indexes []int64, isCounted func(protoreflect.MessageDescriptor) bool,
) (found protoreflect.MessageDescriptor, err error) {
	messages := c.messages
	for _, index := range indexes {
		var counted []protoreflect.MessageDescriptor
		for i := range messages.Len() {
			if isCounted(messages.Get(i)) {
				counted = append(counted, messages.Get(i))
			}
		}
		if index < 0 || index >= int64(len(counted)) {
			return nil, fmt.Errorf("it names the message with the index %d, and the schema has %d there", index, len(counted))
		}
		found = counted[index]
		messages = found.Messages()
	}
	return found, nil
}
