package runner

import (
	"bytes"
	"math"
	"os"
	"runtime"
	"strconv"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
)

const (
	// calm is the share of the processors' time that the host of a virtual machine may take during a turn
	// without making it rough.
	calm = 0.02
	// attempts is how often a turn is measured at most if the host takes more. The calmest one counts.
	attempts = 3
	// stolenColumn is the position of the stolen time in the first line of /proc/stat.
	stolenColumn = 8
	// statTick is the unit of its times.
	statTick = 10 * time.Millisecond
)

// stolenTime returns how long the host has kept the processors of this virtual machine from working. It is
// 0 if that is unknown.
func stolenTime() time.Duration {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0
	}
	return parseStolen(stat)
}

func parseStolen(stat []byte) time.Duration {
	first, _, _ := bytes.Cut(stat, []byte("\n"))
	fields := bytes.Fields(first)
	if len(fields) <= stolenColumn {
		return 0
	}
	ticks, _ := strconv.ParseInt(string(fields[stolenColumn]), 10, 64)
	return time.Duration(ticks) * statTick
}

// calmly measures a turn, again if the host takes the processors away meanwhile. stolen returns the time
// that it has taken so far, and most is the number of attempts. The result is that of the calmest attempt, with the share that was taken.
func calmly(measure func() (results.Values, error), stolen func() time.Duration, most int) (best results.Values, least float64, err error) {
	for n := range most {
		begin, before := time.Now(), stolen()
		values, err := measure()
		if err != nil {
			return nil, 0, err
		}
		share := (stolen() - before).Seconds() / time.Since(begin).Seconds() / float64(runtime.NumCPU())
		if n == 0 || share < least {
			best, least = values, share
		}
		if least <= calm {
			break
		}
	}
	return best, least, nil
}

// on adds what the host took during the scenario to the description of the machine.
func (b *Bench) on(machine results.Run) results.Run {
	if b.rough > calm {
		machine.Stolen = int(math.Round(100 * b.rough))
	}
	return machine
}
