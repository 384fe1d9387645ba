package harness

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"unsafe"
)

// Disk is a separate file system. A test can make its writes hang, and cut its power.
type Disk struct {
	Dir string // mount point

	t     TB
	image string
}

// guardDisk thaws and unmounts a disk when its standard input is closed. This happens when the
// test closes it or dies. A process that writes to a frozen file system cannot even be killed.
const guardDisk = `cat >/dev/null
fsfreeze -u "$1" 2>/dev/null
for try in $(seq 100); do
  umount "$1" 2>/dev/null && exit
  sleep 0.1
done
umount -l "$1"`

// StartDisk mounts a new ext4 file system. Its size is in MiB. This needs root. If it fails
// outside of CI, the test is skipped.
func StartDisk(t TB, size int) *Disk {
	t.Helper()
	if d := TryDisk(t, size); d != nil {
		return d
	}
	t.Skipf("a disk that hangs, for want of the right to mount one")
	return nil
}

// TryDisk is like StartDisk, but returns nil if a disk cannot be mounted here.
func TryDisk(t TB, size int) *Disk {
	t.Helper()
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	// Most systems have these packages. scripts/lib/common.sh installs missing ones.
	make := fmt.Sprintf(`. %q
need_command mkfs.ext4 e2fsprogs
need_command fsfreeze util-linux
truncate -s %dM "$1" && mkfs.ext4 -q -F "$1" && mount -o loop "$1" "$2"`, filepath.Join(Repository(), "scripts/lib/common.sh"), size)
	said, err := exec.Command("bash", "-c", make, "disk", image, dir).CombinedOutput()
	if err != nil && os.Getenv("CI") != "true" {
		t.Logf("mount a file system: %s", strings.TrimSpace(string(said)))
		t.Logf("NOT TESTED: disks that hang or lose power, for want of the right to mount one") // scripts/test reports this line
		return nil
	}
	if err != nil {
		t.Fatalf("mount a file system: %v: %s", err, said)
	}
	guard := exec.Command("bash", "-c", guardDisk, "guard", dir)
	guard.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // it must outlive the test
	alive, err := guard.StdinPipe()
	if err == nil {
		err = guard.Start()
	}
	if err != nil {
		exec.Command("umount", dir).Run()
		t.Fatalf("guard a file system: %v", err)
	}
	t.Cleanup(func() {
		alive.(io.Closer).Close()
		guard.Wait()
	})
	return &Disk{Dir: dir, t: t, image: image}
}

// Hang makes all writes hang until GoOn, or until the test ends.
func (d *Disk) Hang() {
	d.t.Helper()
	d.freeze("-f")
	// This cleanup runs before the processes that write to the disk are killed and before the
	// file system is unmounted.
	d.t.Cleanup(func() { exec.Command("fsfreeze", "-u", d.Dir).Run() })
}

// GoOn lets the writes continue.
func (d *Disk) GoOn() {
	d.t.Helper()
	d.freeze("-u")
}

func (d *Disk) freeze(how string) {
	d.t.Helper()
	if said, err := exec.Command("fsfreeze", how, d.Dir).CombinedOutput(); err != nil {
		d.t.Fatalf("fsfreeze %s: %v: %s", how, err, said)
	}
}

// Sync writes all files to the disk, as Linux does after half a minute.
func (d *Disk) Sync() {
	d.t.Helper()
	if said, err := exec.Command("sync", "--file-system", d.Dir).CombinedOutput(); err != nil {
		d.t.Fatalf("sync %s: %v: %s", d.Dir, err, said)
	}
}

// LosePower drops all that has not reached the disk, and mounts the file system again. End the
// processes that use it first.
func (d *Disk) LosePower() {
	d.t.Helper()
	if err := d.shutDown(); err != nil {
		d.t.Fatalf("shut down the file system at %s: %v", d.Dir, err)
	}
	// A copy of the mount in another namespace would keep the stopped file system alive. rmdir detaches all copies.
	const remount = `for try in $(seq 100); do umount "$2" && break; sleep 0.1; done
rmdir "$2" && mkdir "$2" && mount -o loop "$1" "$2"`
	if said, err := exec.Command("bash", "-c", remount, "disk", d.image, d.Dir).CombinedOutput(); err != nil {
		d.t.Fatalf("mount %s again: %v: %s", d.Dir, err, said)
	}
}

// shutDown makes ext4 stop all writes, without flushing its data or its journal.
func (d *Disk) shutDown() error {
	const ext4Shutdown, noLogFlush = 0x8004587d, 2
	dir, err := os.Open(d.Dir)
	if err != nil {
		return err
	}
	defer dir.Close()
	var own, parent syscall.Stat_t
	if err := errors.Join(syscall.Fstat(int(dir.Fd()), &own), syscall.Stat(filepath.Dir(d.Dir), &parent)); err != nil {
		return err
	}
	if own.Dev == parent.Dev { // the call would stop the machine's own file system
		return errors.New("it is not mounted")
	}
	flags := uint32(noLogFlush)
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, dir.Fd(), ext4Shutdown, uintptr(unsafe.Pointer(&flags))); errno != 0 {
		return errno
	}
	return nil
}
