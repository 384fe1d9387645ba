package harness

import (
	"bytes"
	"os"
)

// ReadCheckpoint reads a checkpoint file of a log directory. It leaves out the white space at its end, in which Gracchus stores
// a checksum. So the result has the lines that Kafka would write, and a test may edit them.
func ReadCheckpoint(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil || len(data) == 0 {
		return nil, err
	}
	return append(bytes.TrimRight(data, " \t\n"), '\n'), nil
}
