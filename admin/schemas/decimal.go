package schemas

import (
	"encoding/base64"
	"math/big"
	"strconv"
	"strings"
)

// decimal formats the number unscaled × 10^−scale as text, so that readers of JSON do not round it. unscaled is a big-endian
// integer in two's complement. For example, 1234 with scale 2 gives "12.34".
func decimal(unscaled []byte, scale int) string {
	const (
		maxBytes = 256 // a longer number is shown as bytes, because converting it to digits would be slow
		maxScale = 100 // a larger scale is written as an exponent, and not with that many zeros
	)
	if len(unscaled) > maxBytes {
		return base64.StdEncoding.EncodeToString(unscaled)
	}
	n := new(big.Int).SetBytes(unscaled)
	sign := ""
	if len(unscaled) > 0 && unscaled[0] >= 0x80 {
		// The top bit is set, so the number is negative. Its magnitude is 2^bits − n: for the byte 0xff, 256 − 255 = 1.
		sign = "-"
		n.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(unscaled))), n)
	}
	digits := n.String()
	switch {
	case scale == 0:
		return sign + digits
	case scale < 0 || scale > maxScale:
		return sign + digits + "e" + strconv.Itoa(-scale)
	}
	// Pad with zeros until one digit is before the point: 5 with scale 2 becomes 005, and then 0.05.
	digits = strings.Repeat("0", max(scale+1-len(digits), 0)) + digits
	return sign + digits[:len(digits)-scale] + "." + digits[len(digits)-scale:]
}
