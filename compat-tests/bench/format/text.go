package format

import (
	"fmt"
	"strings"
	"time"
)

func Clip(line string, width int) string {
	runes := []rune(line)
	if len(runes) <= width {
		return line
	}
	return strings.TrimRight(string(runes[:max(0, width-1)]), " ") + "…"
}

func Minutes(d time.Duration) string {
	if d < 90*time.Second {
		return fmt.Sprintf("%.0f s", d.Seconds())
	}
	return fmt.Sprintf("%.0f min", d.Minutes())
}
