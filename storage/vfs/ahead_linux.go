package vfs

import "golang.org/x/sys/unix"

// statBlock is the unit of the blocks that stat(2) counts, in bytes.
const statBlock = 512

// AllocateAhead allocates disk blocks beyond the end of the file, so that later appends are cheaper. It ignores errors, because this is
// only an optimization.
func (f *osFile) AllocateAhead(off, n int64) {
	_ = f.raw.Control(func(fd uintptr) { // fails only if the file is closed
		var disk unix.Statfs_t
		if err := unix.Fstatfs(int(fd), &disk); err == nil && allocatesAhead(&disk) {
			_ = unix.Fallocate(int(fd), unix.FALLOC_FL_KEEP_SIZE, off, n)
		}
	})
}

// allocatesAhead reports whether the files on a disk get blocks ahead of their end.
//
// Only ext4 gains from that. Without it, ext4 reserves space for each block of each write, which takes a fifth of the write's
// time. XFS allocates ahead by itself, and Btrfs would no longer compress. If less than a tenth of the disk is free, that space
// is left for real data.
func allocatesAhead(disk *unix.Statfs_t) bool {
	return disk.Type == unix.EXT4_SUPER_MAGIC && disk.Bavail > disk.Blocks/10
}

// FreeAhead frees the blocks after the end of the file. It asks the kernel whether there are any, so it also frees those that a killed
// process has left.
func (f *osFile) FreeAhead() {
	_ = f.raw.Control(func(fd uintptr) { // fails only if the file is closed
		var file unix.Stat_t
		if err := unix.Fstat(int(fd), &file); err != nil {
			return
		}
		if file.Blocks*statBlock < file.Size+int64(file.Blksize) {
			return // it has no blocks after its end
		}
		var disk unix.Statfs_t
		if err := unix.Fstatfs(int(fd), &disk); err != nil || disk.Type != unix.EXT4_SUPER_MAGIC {
			return
		}
		if err := unix.Ftruncate(int(fd), file.Size); err != nil { // keeps the size, and frees the blocks after it
			return
		}
		// Restore the file's times, which the truncation has changed. Retention uses the modification time of segments without timestamps.
		times := []unix.Timeval{unix.NsecToTimeval(file.Atim.Nano()), unix.NsecToTimeval(file.Mtim.Nano())}
		_ = unix.Futimes(int(fd), times)
	})
}
