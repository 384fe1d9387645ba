package quota

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/config"
)

// Kind is a kind of client quota.
type Kind int

// The kinds of quotas, and their properties in Kafka.
const (
	Produce        Kind = iota // producer_byte_rate: bytes of Produce requests
	Fetch                      // consumer_byte_rate: bytes of Fetch responses
	Request                    // request_percentage: time that requests take, in per cent of one thread
	Mutations                  // controller_mutation_rate: partitions that are created or deleted
	numClientKinds             // the number of kinds above
)

// connections is the kind of connection_creation_rate. It is a quota of IP addresses, and so not among the kinds for clients. Its value
// is arbitrary, as long as it differs from theirs.
const connections = numClientKinds + 1

// Property describes the property of a quota.
type Property struct {
	Name string
	Type string // in Kafka: DOUBLE, or LONG or INT for whole numbers
}

// Properties are the properties of users and client ids, by kind.
var Properties = [numClientKinds]Property{
	Produce:   {"producer_byte_rate", "LONG"},
	Fetch:     {"consumer_byte_rate", "LONG"},
	Request:   {"request_percentage", "DOUBLE"},
	Mutations: {"controller_mutation_rate", "DOUBLE"},
}

// ConnectionRate is the property of addresses.
var ConnectionRate = Property{"connection_creation_rate", "INT"}

// Parse parses a value of the property.
func (p Property) Parse(text string) (float64, error) {
	value, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil || math.IsNaN(value) {
		return 0, fmt.Errorf("%s is %q, which is not a number", p.Name, text)
	}
	return value, nil
}

// Format returns a value as Kafka stores it. ok is false if the property cannot have it.
func (p Property) Format(value float64) (text string, ok bool) {
	if p.Type == "DOUBLE" {
		return config.FormatDouble(value), !math.IsNaN(value)
	}
	// LONG and INT take only whole numbers, but requests carry floats. A positive value within tolerance of a whole number counts
	// as that number. Negative whole numbers are refused as a side effect: -5 + tolerance is truncated to -4, which is too far from -5.
	const tolerance = 1e-6
	const longLimit = 1 << 63
	whole := math.Trunc(value + tolerance)
	fitsLong := math.Abs(whole) <= longLimit // false for NaN
	hasFraction := math.Abs(whole-value) > tolerance
	exceedsInt := p.Type == "INT" && math.Abs(whole) > math.MaxInt32
	switch {
	case !fitsLong || hasFraction || exceedsInt:
		return "", false
	case whole == longLimit: // math.MaxInt64 becomes 2⁶³ as a float, which int64 cannot hold
		return strconv.FormatInt(math.MaxInt64, 10), true
	}
	return strconv.FormatInt(int64(whole), 10), true
}
