package storage

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

func (s *Store) prepare() error {
	for _, d := range s.dirs {
		if err := d.prepare(); err != nil {
			return err
		}
		if err := d.cause(); err != nil {
			s.logger.Error("log directory cannot be used", "dir", d.path, "err", err)
		}
	}
	if err := s.requireOnline(); err != nil {
		return err
	}
	return s.checkMetaAgree()
}

// requireOnline returns nil if at least one log directory is online. Otherwise the error wraps
// kerr.KafkaStorageError.
func (s *Store) requireOnline() error {
	var causes []error
	for _, d := range s.dirs {
		err := d.cause()
		if err == nil {
			return nil
		}
		causes = append(causes, fmt.Errorf("%s: %w", d.path, err))
	}
	return fmt.Errorf("none of the log directories works: %w: %w", kerr.KafkaStorageError, errors.Join(causes...))
}

func (s *Store) releaseAll() {
	for _, d := range s.dirs {
		d.release()
	}
}

// CheckDir returns nil if path is an online log directory. Otherwise the error wraps
// kerr.LogDirNotFound or kerr.KafkaStorageError.
func (s *Store) CheckDir(path string) error {
	_, err := s.dirNamed(path)
	return err
}

func (s *Store) dirNamed(path string) (*directory, error) {
	for _, d := range s.dirs {
		if d.path == path {
			return d, d.err()
		}
	}
	return nil, fmt.Errorf("%s is not in log.dirs: %w", path, kerr.LogDirNotFound)
}

// Hangs reports whether any log directory hangs.
func (s *Store) Hangs() bool { return slices.ContainsFunc(s.dirs, (*directory).Hangs) }

// LockFiles returns the lock files that this store holds in online directories.
func (s *Store) LockFiles() []string {
	var files []string
	for _, d := range s.dirs {
		if d.lock != nil && d.online() {
			files = append(files, d.join(lockFile))
		}
	}
	return files
}
