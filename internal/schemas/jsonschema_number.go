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
	digits   string // without zeros at both ends
	exponent int64
}

func parseNumber(text json.Number) number {
	rest, negative := strings.CutPrefix(string(text), "-")
	n := number{sign: 1}
	if negative {
		n.sign = -1
	}
	if i := strings.IndexAny(rest, "eE"); i >= 0 {
		n.exponent, _ = strconv.ParseInt(rest[i+1:], 10, 62) // past its range it returns the limit
		rest = rest[:i]
	}
	whole, decimals, _ := strings.Cut(rest, ".")
	padded := strings.TrimLeft(whole+decimals, "0")
	if n.digits = strings.TrimRight(padded, "0"); n.digits == "" {
		return number{}
	}
	n.exponent += int64(len(padded) - len(n.digits) - len(decimals))
	return n
}

func (n number) isInteger() bool { return n.exponent >= 0 }

func (n number) compare(other number) int {
	if n.sign != other.sign {
		return cmp.Compare(n.sign, other.sign)
	}
	return n.sign * cmp.Or(cmp.Compare(n.exponent+int64(len(n.digits)), other.exponent+int64(len(other.digits))), strings.Compare(n.digits, other.digits))
}

// isMultipleOf takes quadratic time in the digits. The divisor is not zero.
func (n number) isMultipleOf(divisor number) bool {
	if n.sign == 0 || n.exponent < divisor.exponent {
		return n.sign == 0
	}
	rest, _ := new(big.Int).SetString(n.digits, 10)
	modulus, _ := new(big.Int).SetString(divisor.digits, 10)
	power := new(big.Int).Exp(big.NewInt(10), big.NewInt(n.exponent-divisor.exponent), modulus)
	return rest.Mul(rest, power).Mod(rest, modulus).Sign() == 0
}
