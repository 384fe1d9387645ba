package config

import (
	"fmt"
	"strconv"
	"strings"
)

// juteMaxBuffer is the system property with which Java sets the size of ZooKeeper's packets.
const juteMaxBuffer = "jute.maxbuffer"

// maxPacketBytesOf returns the value of -Djute.maxbuffer, or 0 if it is not set. As in Java, the number may be hexadecimal or
// octal.
func maxPacketBytesOf(java JVM) (int, error) {
	text, set := java.Properties[juteMaxBuffer]
	if !set {
		return 0, nil
	}
	number := strings.Replace(strings.TrimSpace(text), "#", "0x", 1) // Java also writes 0xff as #ff
	size, err := strconv.ParseInt(number, 0, 32)                     // base 0 takes the base from the prefix
	if err != nil || size <= 0 {
		return 0, fmt.Errorf("the Java option -D%s is %q: give a number of bytes from 1 to 2147483647, such as 8388608",
			juteMaxBuffer, text)
	}
	return int(size), nil
}
