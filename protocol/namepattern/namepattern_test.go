package namepattern

import (
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestWholeNamesMatch(t *testing.T) {
	for pattern, want := range map[string]string{
		"a": "a", "a|ab": "a ab", "a.*": "a ab a-b", "(?i)AB": "ab", `\Qab`: "ab", `\Qa\E|b`: "a b", "^b$": "b", "(?i)[A-Z]-[а-яB]": "a-b",
		`\pL+`: "a ab b", `[a-\x{10FFFF}]`: "a b", "(?m)a$": "a",
	} {
		expr, err := Compile(pattern)
		if err != nil {
			t.Fatalf("%s: %v", pattern, err)
		}
		var got []string
		for _, name := range []string{"a", "ab", "b", "a-b", "a\nb"} {
			if expr.MatchString(name) {
				got = append(got, name)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s matches %q, want %s", pattern, got, want)
		}
	}
}

func TestCostIsBounded(t *testing.T) {
	used := func() (time.Duration, uint64) {
		var u syscall.Rusage
		var m runtime.MemStats
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			t.Fatal(err)
		}
		runtime.ReadMemStats(&m)
		return time.Duration(u.Utime.Nano() + u.Stime.Nano()), m.TotalAlloc
	}
	r := strings.Repeat
	for _, c := range []struct {
		pattern string
		valid   bool
	}{
		{"(?i)[" + r(`B-\x{1E942}`, 90) + "]", false},
		{"(?si:[" + r("B-\U0001E942", 160) + "])", false},
		{"(?i)[" + r(`B-\x{0000000000000000001E942}`, 30) + "]", false},
		{"(?i)[" + r(`\pL`, 330) + "]", false},
		{"(?:" + r("a", 1000) + "){1000}", false},
		{r("a", MaxBytes+1), false},
		{"a)(b", false},
		{r(`[B-\x{1E942}]`, 75), true},
		{r(`[^!]`, 250), true},
		{`(?i)[B-\x{FFFF}]`, true},
		{"(?i)[" + r(`\pL`, maxUnicodeClasses) + "]", true},
		{`^\pL{900}$`, true},
	} {
		timeBefore, bytesBefore := used()
		_, err := Compile(c.pattern)
		timeAfter, bytesAfter := used()
		took, bytes := timeAfter-timeBefore, bytesAfter-bytesBefore
		t.Logf("%.30s takes %v and %d bytes; error: %v", c.pattern, took, bytes, err)
		if (err == nil) != c.valid || took > 300*time.Millisecond || bytes > 3<<20 {
			t.Errorf("%.30s costs too much, or valid is not %v", c.pattern, c.valid)
		}
	}
}
