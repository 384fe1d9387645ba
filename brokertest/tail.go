package brokertest

import (
	"fmt"
	"strings"
	"sync"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// tail keeps the end of the brokers' log, for the output of a failed test.
type tail struct {
	mu      sync.Mutex
	text    []byte
	dropped int // the number of lines that were dropped from the beginning
}

// keptLog is roughly how many bytes remain when the log is shortened. That is enough to show the cause of most failures, and
// little enough to read.
const keptLog = 32 << 10

func (t *tail) Write(line []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, line...)
	// Let the text grow to twice the size, so that it is rarely moved. Then cut it at the beginning of a line.
	if len(t.text) > 2*keptLog {
		cut := len(t.text) - keptLog
		for cut < len(t.text) && t.text[cut-1] != '\n' {
			cut++
		}
		t.dropped += strings.Count(string(t.text[:cut]), "\n")
		t.text = append(t.text[:0], t.text[cut:]...)
	}
	return len(line), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.dropped > 0 {
		return fmt.Sprintf("(%s before this are left out)\n%s", text.Count(t.dropped, "line"), t.text)
	}
	return string(t.text)
}
