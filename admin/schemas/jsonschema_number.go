package schemas

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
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
	n.digits = strings.TrimRight(padded, "0")
	if n.digits == "" {
		return number{}
	}
	n.exponent += int64(len(padded) - len(n.digits) - len(decimals))
	return n
}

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

// bound returns a bound for the library, which takes it as a float64. If that would round it, the library gets a
// wider one, and a gap has the rest. wrong is the result of comparing a value that is past the bound with it.
func (p *part) bound(keyword string, argument any, wrong int, exclusive bool) *float64 {
	given, has := argument.(json.Number)
	if !has {
		return nil
	}
	limit := parseNumber(given)
	f, _ := given.Float64()
	if len(given) <= 100 && max(limit.exponent, -limit.exponent) <= 100 { // otherwise a fraction takes long
		if exact, ok := new(big.Rat).SetString(string(given)); ok && exact.Cmp(new(big.Rat).SetFloat64(f)) == 0 {
			return &f
		}
	}
	f = math.Nextafter(f, math.Inf(wrong))
	p.gaps = append(p.gaps, func(s *survey, value any, at position) {
		if text, is := value.(json.Number); is && s.spend(1+len(text)/16) {
			rounded, _ := text.Float64()
			if order := parseNumber(text).compare(limit); cmp.Compare(rounded, f) != wrong && (order == wrong || order == 0 && exclusive) {
				s.breaks(p, at, fmt.Errorf("%s: the bound %.100s does not allow %.100s", keyword, given, text))
			}
		}
	})
	if math.IsInf(f, 0) {
		return nil
	}
	return &f
}

// divisor returns multipleOf for the library, which divides in floating point. That suits whole numbers of up to
// 15 digits, and a gap has the rest: 19.99 would be no multiple of 0.01.
func (p *part) divisor(argument any) (whole *float64) {
	given, _ := argument.(json.Number)
	divisor := parseNumber(given)
	if divisor.sign <= 0 {
		return nil
	}
	if f, _ := given.Float64(); divisor.exponent >= 0 && f < 1e15 {
		whole = &f
	}
	p.gaps = append(p.gaps, func(s *survey, value any, at position) {
		text, is := value.(json.Number)
		if digits := min(len(text)+len(given), 1<<15); !is || !s.spend(8+digits+digits*digits/64) {
			return
		}
		rest := 0.0
		if f, _ := text.Float64(); whole != nil {
			_, rest = math.Modf(f / *whole)
		}
		switch fits := parseNumber(text).isMultipleOf(divisor); {
		case fits && rest != 0:
			s.open = fmt.Errorf("multipleOf cannot be applied to %.100s", text)
		case !fits && rest == 0:
			s.breaks(p, at, fmt.Errorf("multipleOf: %.100s is not a multiple of %.100s", text, given))
		}
	})
	return whole
}
