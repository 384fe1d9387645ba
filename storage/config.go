package storage

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
)

// Config holds the settings of a Store.
type Config struct {
	config.Storage

	ProducerExpiration      func() time.Duration // producer.id.expiration.ms, which may change
	ProducerExpirationCheck time.Duration        // producer.id.expiration.check.interval.ms; ≤ 0 means no checks
	VerifyTransactions      func() bool          // the current transaction.partition.verification.enable; nil verifies nothing
	// OldProducerIDBound is optional, and is only passed on to the logs. A mirror copies batches with their producer ids, which
	// could clash with local ids. From its first mirror on, a cluster therefore takes new ids from a random range. The function
	// returns the upper bound of the ids from before that time, which can still clash.
	OldProducerIDBound func() int64

	// FileDeleteDelay returns how long the files of a deleted partition stay
	// (log.segment.delete.delay.ms). It is called each time, because the setting can change.
	// nil means Kafka's default of a minute.
	FileDeleteDelay func() time.Duration

	// Compaction returns the settings of log compaction. It is called each time, because they
	// can change. nil disables compaction.
	Compaction func() config.Cleaner

	// Scrub returns the settings of the scrubber. After a change, call Scrubber.ApplySettings. nil switches the scrubber off.
	Scrub func() config.Scrub
	// Producers tells the scrubber when to give way. Optional.
	Producers *pacing.Producers

	// FileID returns an id for a file. The id changes when the host reboots. So it distinguishes a crash of the process from one of
	// the host, which can lose unsynced records (see Doubts). Without FileID, or after an error, every crash counts as a reboot.
	FileID func(path string) (string, error)

	// AppendBytes is how many bytes of clients' records may wait for one log directory. 0 selects a value for a small host.
	AppendBytes int64

	// Workers is how many logs are normally opened at a time. 0 selects a value for a small host. Recovering and closing logs have
	// limits of their own, recoveryWorkers and closeWorkers.
	Workers int
	// LoadWorkers, if it is not 0, replaces all three limits: Workers, recoveryWorkers and closeWorkers.
	LoadWorkers int
}

// defaultDeleteDelay is the default of Kafka's log.segment.delete.delay.ms.
const defaultDeleteDelay = time.Minute

func (c *Config) setDefaults() {
	if c.ProducerExpiration == nil {
		c.ProducerExpiration = func() time.Duration { return 0 }
	}
	if c.Scrub == nil {
		c.Scrub = func() config.Scrub { return config.Scrub{} }
	}
	if c.FileDeleteDelay == nil {
		c.FileDeleteDelay = func() time.Duration { return defaultDeleteDelay }
	}
}

// absoluteDirs checks log.dirs, and returns its absolute paths.
func (c *Config) absoluteDirs() ([]string, error) {
	if len(c.Dirs) == 0 {
		return nil, errors.New("log.dirs names no directory")
	}
	var paths []string
	for _, name := range c.Dirs {
		path, err := filepath.Abs(name)
		if err != nil {
			return nil, fmt.Errorf("log directory %q: %w", name, err)
		}
		if slices.Contains(paths, path) {
			return nil, fmt.Errorf("log.dirs names %s twice", path)
		}
		paths = append(paths, path)
	}
	return paths, nil
}
