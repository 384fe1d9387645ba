package commitlog

import (
	"encoding/json"
	"errors"
	"io/fs"
	"slices"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// A damaged log stores its list of damage, so that the repair goes on after a restart. The checks would find most damage again. But
// they cannot see that the producers' state lacks batches, or that the repair of a compacted log is unfinished.

// saveDamage makes the list durable, or removes the file of an empty one. A full disk is no error. The caller holds mu.
func (c *core) saveDamage() error {
	var err error
	if list := c.knownDamage(); len(list) == 0 {
		err = c.dir.remove(damageFile)
		c.dir.changed = true
	} else if data, encodeErr := json.Marshal(list); encodeErr != nil {
		err = encodeErr
	} else {
		err = vfs.WriteFileAtomic(c.dir.fs, c.dir.join(damageFile), data)
	}
	if vfs.IsNoSpace(err) {
		return nil
	}
	return err
}

// loadDamage adds the stored damage to the list. It ignores what it cannot read, because the file may be damaged itself.
func (c *core) loadDamage() error {
	data, err := vfs.ReadFile(c.dir.fs, c.dir.join(damageFile), maxCheckpointBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var list []damage
	if err := json.Unmarshal(data, &list); err != nil {
		c.status.logger().Warn("ignoring an unreadable list of damage", "file", c.dir.join(damageFile), "err", err)
		return nil
	}
	for _, d := range list {
		isOfSegment := slices.Contains([]string{logSuffix, indexSuffix, timeSuffix, txnSuffix}, d.Suffix)
		if isOfSegment && hasSegmentAt(c.segments.list(), d.Segment) && d.Segment <= d.From && d.From <= d.To {
			_ = c.noteDamage(&d)
		}
	}
	return nil
}
