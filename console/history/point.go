package history

import (
	"math"
)

// point is a floating-point number in 16 bits, 8 for the exponent and 8 for the mantissa. It cannot be
// negative. It is within 0.2% of the true value, and exact for whole numbers up to 512.
//
// It is a float32 without the sign bit and the low bits of the mantissa. Points therefore compare like their values.
type point uint16

// droppedMantissaBits is how many of the 23 bits of a float32's mantissa a point lacks.
const droppedMantissaBits = 23 - 8

// unknownPoint is a point without a value.
const unknownPoint point = math.MaxUint16

func pointOf(v float64) point {
	if math.IsNaN(v) || v < 0 {
		return unknownPoint
	}
	bits := math.Float32bits(float32(min(v, math.MaxFloat32/2))) // the limit keeps the rounding from reaching infinity
	const half = 1 << (droppedMantissaBits - 1)                  // adding it makes the shift round to the nearest point
	return point((bits + half) >> droppedMantissaBits)
}

func (p point) value() float64 {
	if p == unknownPoint {
		return math.NaN()
	}
	return float64(math.Float32frombits(uint32(p) << droppedMantissaBits))
}

// mean returns the mean of the points that have a value.
func mean(values []point) point {
	total, n := 0.0, 0
	for _, p := range values {
		if p != unknownPoint {
			total += p.value()
			n++
		}
	}
	if n == 0 {
		return unknownPoint
	}
	return pointOf(total / float64(n))
}

// highest returns the highest of the points that have a value.
func highest(values []point) point {
	top := unknownPoint
	for _, p := range values {
		if p != unknownPoint && (top == unknownPoint || p > top) {
			top = p
		}
	}
	return top
}
