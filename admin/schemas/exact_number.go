package schemas

import (
	"cmp"
	"encoding/json"
	"math/big"
	"strconv"
	"strings"
)

// number is a JSON number without rounding: sign × digits × 10^exponent. Equal numbers have equal fields.
type number struct {
	sign     int
	digits   string // without leading or trailing zeros
	exponent int64
}

func parseNumber(text json.Number) number {
	mantissa, negative := strings.CutPrefix(string(text), "-")
	n := number{sign: 1}
	if negative {
		n.sign = -1
	}
	if i := strings.IndexAny(mantissa, "eE"); i >= 0 {
		// ParseInt returns the nearest limit for an exponent beyond 62 bits. Sums of such exponents cannot overflow an int64.
		n.exponent, _ = strconv.ParseInt(mantissa[i+1:], 10, 62)
		mantissa = mantissa[:i]
	}
	whole, decimals, _ := strings.Cut(mantissa, ".")
	padded := strings.TrimLeft(whole+decimals, "0")
	n.digits = strings.TrimRight(padded, "0")
	if n.digits == "" {
		return number{}
	}
	// Each trailing zero that was dropped raises the exponent, and each decimal lowers it: 1.50 is 15 × 10^(1−2).
	n.exponent += int64(len(padded) - len(n.digits) - len(decimals))
	return n
}

func (n number) compare(other number) int {
	if n.sign != other.sign {
		return cmp.Compare(n.sign, other.sign)
	}
	// The magnitude is the position of the first digit. If it is equal, the digits line up, and compare like text.
	magnitude := n.exponent + int64(len(n.digits))
	otherMagnitude := other.exponent + int64(len(other.digits))
	return n.sign * cmp.Or(cmp.Compare(magnitude, otherMagnitude), strings.Compare(n.digits, other.digits))
}

// isMultipleOf reports whether n is an exact multiple of divisor, which must not be zero. Its time is quadratic in the number
// of digits.
func (n number) isMultipleOf(divisor number) bool {
	if n.sign == 0 {
		return true
	}
	if n.exponent < divisor.exponent {
		return false // n has a digit further right than any multiple has, as with 0.25 and 0.1
	}
	// Test whether n.digits × 10^(the difference of the exponents) is divisible by divisor.digits. The power may be huge, so it
	// is computed modulo divisor.digits.
	digits, _ := new(big.Int).SetString(n.digits, 10)
	modulus, _ := new(big.Int).SetString(divisor.digits, 10)
	power := new(big.Int).Exp(big.NewInt(10), big.NewInt(n.exponent-divisor.exponent), modulus)
	product := new(big.Int).Mul(digits, power)
	return new(big.Int).Mod(product, modulus).Sign() == 0
}
