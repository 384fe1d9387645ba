// Package damagetest damages a broker's log directory, and checks replicas afterwards. Only tests may import it. It works on any
// vfs.FS, so the simulator and the tests with real processes have the same faults.
//
// [Choose] chooses a [Damage]: it flips a bit, zeroes a sector, or puts back an older [Version] of a file, of a partition's
// directory or of the whole log directory. Any file can be hit. The choice favours what is hard to notice: the fields of a batch
// that its checksum does not cover, last batches, digits in text files, and the partitions that the broker leads.
//
// A broker sends its newest records unchecked, because they come from the page cache. So while a broker runs, only bytes that are
// older than [SettleTime] are damaged, and no directory is put back.
//
// [ReadLog] reads a replica without the broker's code for logs, so that a fault in that code cannot hide damage.
package damagetest
