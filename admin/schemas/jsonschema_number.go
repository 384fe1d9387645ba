package schemas

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
)

// The library that validates JSON Schema compares numbers as float64, which rounds them. So this file has exact checks for bounds and
// for multipleOf. Each subschema has a *part, which keeps such extra checks. A *survey runs them on a record before the library does
// its validation.
//
// A check reports only the violations that the library will miss. It leaves the others to the library, because only the library
// can decide what a violation inside "anyOf" or "not" means for the whole record.

// boundSide tells a lower bound from an upper one. Its value is the direction in which the forbidden numbers lie.
type boundSide int

const (
	lowerBound boundSide = -1
	upperBound boundSide = 1
)

// isBeyond reports whether a value lies beyond the bound. order is the result of comparing the value with the bound: −1, 0 or 1.
func (side boundSide) isBeyond(order int) bool { return order == int(side) }

// addBound returns the float64 that the library gets for a bound, or nil. If a float64 cannot hold the bound exactly, the library
// gets a slightly looser bound, and addBound adds an extra check that finds the values between the two.
//
// For example, with "maximum": 0.1 the library gets 0.10000000000000002. It refuses 0.2, but accepts 0.10000000000000001, which
// the extra check reports.
func (p *part) addBound(keyword string, argument any, side boundSide, exclusive bool) *float64 {
	boundText, has := argument.(json.Number)
	if !has {
		return nil
	}
	exactBound := parseNumber(boundText)
	nearest, _ := boundText.Float64()
	if isExactFloat(boundText, nearest) {
		return &nearest
	}
	libraryBound := math.Nextafter(nearest, math.Inf(int(side))) // moves the bound by one float64, so that it forbids fewer numbers
	p.extraChecks = append(p.extraChecks, func(s *survey, value any, effect mismatchEffect) {
		valueText, isNumber := value.(json.Number)
		if !isNumber {
			return
		}
		if ok := s.spend(1 + len(valueText)/stepBytes); !ok { // the survey's limit of work is used up
			return
		}
		libraryValue, _ := valueText.Float64()
		if side.isBeyond(cmp.Compare(libraryValue, libraryBound)) {
			return // the library will refuse the value itself
		}
		// A value equal to an exclusive libraryBound gets here too. The library and this check then both refuse it.
		order := parseNumber(valueText).compare(exactBound)
		if side.isBeyond(order) || (order == 0 && exclusive) {
			s.noteViolation(p, effect, fmt.Errorf("%s: the bound %.100s does not allow %.100s", keyword, boundText, valueText))
		}
	})
	if math.IsInf(libraryBound, 0) { // the bound is outside the range of float64, so only the extra check applies it
		return nil
	}
	return &libraryBound
}

// isExactFloat reports whether f equals a JSON number. It returns false for a huge number, whose big.Rat would take too long.
func isExactFloat(text json.Number, f float64) bool {
	exponent := parseNumber(text).exponent
	if len(text) > 100 || max(exponent, -exponent) > 100 {
		return false
	}
	exact, ok := new(big.Rat).SetString(string(text))
	return ok && exact.Cmp(new(big.Rat).SetFloat64(f)) == 0
}

// addMultipleOf adds an extra check for the keyword multipleOf, and returns the divisor that the library gets, or nil. The library
// divides in floating point, and would find that 19.99 is no multiple of 0.01. So it gets only whole divisors of up to 15 digits.
func (p *part) addMultipleOf(argument any) (libraryDivisor *float64) {
	given, _ := argument.(json.Number)
	divisor := parseNumber(given)
	if divisor.sign <= 0 { // multipleOf is missing, or is not a positive number
		return nil
	}
	isWhole := divisor.exponent >= 0
	if f, _ := given.Float64(); isWhole && f < 1e15 {
		libraryDivisor = &f
	}
	p.extraChecks = append(p.extraChecks, func(s *survey, value any, effect mismatchEffect) {
		text, isNumber := value.(json.Number)
		if !isNumber {
			return
		}
		// The cost of isMultipleOf is quadratic in the number of digits. That number is capped here so that its square fits into an int.
		digits := min(len(text)+len(given), 1<<15)
		if ok := s.spend(8 + digits + digits*digits/64); !ok {
			return
		}
		libraryAccepts := true
		if libraryDivisor != nil { // compute as the library will
			f, _ := text.Float64()
			_, fraction := math.Modf(f / *libraryDivisor)
			libraryAccepts = fraction == 0
		}
		fits := parseNumber(text).isMultipleOf(divisor)
		switch {
		case fits && !libraryAccepts: // the library will wrongly refuse the value, so its result for the record cannot be used
			s.unreliableErr = fmt.Errorf("multipleOf cannot be applied to %.100s", text)
		case !fits && libraryAccepts:
			s.noteViolation(p, effect, fmt.Errorf("multipleOf: %.100s is not a multiple of %.100s", text, given))
		}
	})
	return libraryDivisor
}
