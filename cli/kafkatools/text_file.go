package kafkatools

import (
	"fmt"
	"io"
	"os"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// readText returns the content of a file without its byte order mark. It converts UTF-16 to UTF-8.
func readText(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := io.ReadAll(text.NewReader(file))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return content, nil
}
