package storage

import "fmt"

// History says which releases have loaded the logs of a broker. It lasts until this broker loads them.
type History int

// The file of doubts shows a history, because each release from format 10 on writes it before any checkpoint or new log.
const (
	NeverLoaded    History = iota // the directories are new
	BeforeFormat10                // only Kafka, or releases without the file of doubts
	SinceFormat10
)

// History returns the latest history of any online directory.
func (ds Directories) History() (History, error) {
	history := NeverLoaded
	for d := range ds.online() {
		entries, err := d.fs.ReadDir(d.path)
		if err != nil {
			return NeverLoaded, fmt.Errorf("list %s: %w", d.path, err)
		}
		for _, entry := range entries {
			if entry.Name() == doubtsFileName {
				return SinceFormat10, nil
			}
			_, _, nameErr := parseDirName(entry.Name())
			isLog := entry.IsDir() && nameErr == nil
			if isLog || entry.Name() == recoveryPointFile {
				history = BeforeFormat10
			}
		}
	}
	return history, nil
}
