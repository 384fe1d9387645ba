package async

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestForEachKeepsItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 2
		began := time.Now()
		ended := make([]time.Duration, 5)
		ForEach(len(ended), limit, func(i int) {
			time.Sleep(time.Second)
			ended[i] = time.Since(began) / time.Second
		})
		if want := []time.Duration{1, 1, 2, 2, 3}; !slices.Equal(ended, want) {
			t.Errorf("the calls ended after %d seconds, want %d", ended, want)
		}
	})
}
