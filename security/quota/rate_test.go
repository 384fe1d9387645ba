package quota

import (
	"bufio"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"
	"time"
)

// Rates and token buckets are those of Kafka 3.9.2, whose classes wrote the file.
func TestRatesAreKafkas(t *testing.T) {
	f, err := os.Open("testdata/kafka-3.9.2.txt")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var w Window
	var rate *Rate
	var bucket *Bucket
	lines := bufio.NewScanner(f)
	compared := 0
	for lines.Scan() {
		if strings.HasPrefix(lines.Text(), "window") {
			var seconds int
			if _, err := fmt.Sscanf(lines.Text(), "window %d %d", &w.Samples, &seconds); err != nil {
				t.Fatal(err)
			}
			w.Size, rate, bucket = time.Duration(seconds)*time.Second, &Rate{}, &Bucket{}
			continue
		}
		var now, window int64
		var amount, perSecond, taken, tokens float64
		if _, err := fmt.Sscan(lines.Text(), &now, &amount, &perSecond, &window, &taken, &tokens); err != nil {
			t.Fatal(err)
		}
		rate.Add(w, amount, now)
		got, over := rate.Measure(w, now)
		if !close(got, perSecond) || over != window {
			t.Fatalf("%v: rate %v over %d ms; after %q", w, got, over, lines.Text())
		}
		bucket.Take(w, 5, taken, now)
		if !close(bucket.tokens, tokens) {
			t.Fatalf("%v: %v tokens; after %q", w, bucket.tokens, lines.Text())
		}
		compared++
	}
	if compared < 500 {
		t.Errorf("the file has %d events only", compared)
	}
}

func close(a, b float64) bool { return a == b || math.Abs(a-b) <= 1e-9*math.Abs(b) }
