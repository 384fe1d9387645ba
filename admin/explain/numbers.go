package explain

import (
	"fmt"
	"math"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
)

// outOfRange matches the message of a broker about a whole number that does not fit the type of its setting. Kafka calls such a
// value "not a number", and Gracchus uses Kafka's words.
var outOfRange = lazyregexp.New(`Invalid value (-?\d+) for configuration (\S+): Not a number of type (SHORT|INT|LONG)(.*)`)

// largestOf has the largest value of each of Kafka's types.
var largestOf = map[string]int64{"SHORT": math.MaxInt16, "INT": math.MaxInt32, "LONG": math.MaxInt64}

// WithNumberRange replaces a message about a number that is out of range by one that names the limit. It returns other messages
// unchanged.
func WithNumberRange(message string) string {
	match := outOfRange().FindStringSubmatch(message)
	if match == nil {
		return message
	}
	value, setting, kind, rest := match[1], match[2], match[3], match[4]
	if rest != "" { // the broker names its own bounds, which are narrower
		return fmt.Sprintf("%s is out of range for %s%s", value, setting, rest)
	}
	if strings.HasPrefix(value, "-") { // the lower limit of most settings is far above that of their type
		return fmt.Sprintf("%s is too small for %s", value, setting)
	}
	return fmt.Sprintf("%s is out of range for %s, which takes at most %d", value, setting, largestOf[kind])
}
