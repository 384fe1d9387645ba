package reporter

import (
	"path/filepath"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/storage"
)

// SetAsideOf describes set-aside files for the broker's health report. When a truncation removes committed records from a log, the
// broker "sets them aside": it saves them in such a file for the operator, and removes the file when it expires.
func SetAsideOf(files []storage.AsideFile) []diagnose.SetAside {
	var all []diagnose.SetAside
	for _, f := range files {
		all = append(all, diagnose.SetAside{
			Pattern:   filepath.Join(filepath.Dir(f.Path), storage.AsidePattern),
			Partition: f.Partition,
			First:     f.First,
			Last:      f.Last,
			Bytes:     f.Bytes,
			Expires:   f.Expires(),
		})
	}
	return all
}
