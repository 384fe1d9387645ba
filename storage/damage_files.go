package storage

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// noteRepairedFile reports damage in one of the directory's own small files. The broker does not use the damaged content, and writes
// the file anew. detail tells the operator what follows from that.
func (d *directory) noteRepairedFile(name string, reason error, detail string) {
	d.noteDamage(replicastatus.Damage{
		File: d.join(name), Reason: reason.Error(), Found: time.Now(), State: replicastatus.DamageRepaired, Detail: detail,
	})
}
