package bucket

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

var testFolder = remoteconfig.Store{Folder: "/data/bucket"}

func TestFolderSurvivesPowerLossAtEachStep(t *testing.T) {
	data := randomBytes(10_000)
	for steps, finished := 0, false; !finished; steps++ {
		for seed := range uint64(10) {
			disk, rng := vfstest.NewMem(), rand.New(rand.NewPCG(seed, 0))
			faults, left := vfstest.NewFaults(disk), steps
			b := open(t, testFolder, Env{FS: faults})
			faults.Inject(func(vfstest.Call) error {
				if left--; left < 0 {
					return syscall.EIO
				}
				return nil
			})
			finished = put(t.Context(), b, "t/0/key", data) == nil

			disk = disk.Crash(rng)
			b = open(t, testFolder, Env{FS: disk, MustExist: true})
			if _, err := get(t.Context(), b, "t/0/key", 0, -1); finished || !errors.Is(err, ErrNotFound) {
				wantObject(t, b, "t/0/key", data)
			} else {
				wantKeys(t, b, "")
			}
			check(t, errors.Join(b.Delete(t.Context(), "t/0/key"), b.AbortUploads(t.Context(), "t/0/k")))
			if entries, err := disk.Crash(rng).ReadDir(testFolder.Folder); err != nil || len(entries) > 0 {
				t.Fatalf("step %d, seed %d: the deletion left %v (%v)", steps, seed, entries, err)
			}
		}
	}
}

func TestKeysStayInTheFolder(t *testing.T) {
	disk := vfstest.NewMem()
	b := open(t, testFolder, Env{FS: disk})
	check(t, vfs.WriteFile(disk, "/data/outside", []byte("x"), false))
	for _, key := range []string{"../outside", "a/../../outside", "/data/outside", "a//b", "./a"} {
		for _, err := range allCalls(t.Context(), b, key) {
			wantError(t, err, nil, "relative path")
		}
	}
}

func TestFolderErrors(t *testing.T) {
	disk := vfstest.NewFaults(vfstest.NewMem())
	_, err := Open(testFolder, Env{FS: disk, MustExist: true})
	wantError(t, err, ErrNoBucket, testFolder.Folder)
	b := open(t, testFolder, Env{FS: disk})
	check(t, disk.Remove(testFolder.Folder))
	for _, err := range allCalls(t.Context(), b, "a/key") {
		wantError(t, err, ErrNoBucket, "a/key")
	}
	disk.Inject(func(vfstest.Call) error { return syscall.EACCES })
	for _, err := range allCalls(t.Context(), b, "a/key") {
		wantError(t, err, ErrDenied, "a/key")
	}
}

func TestFolderKeepsLinkedDirectories(t *testing.T) {
	root := t.TempDir()
	check(t, os.Symlink(t.TempDir(), filepath.Join(root, "moved")))
	b := open(t, remoteconfig.Store{Folder: root}, Env{})
	check(t, errors.Join(put(t.Context(), b, "moved/a", nil), put(t.Context(), b, "moved/b", nil), b.Delete(t.Context(), "moved/a")))
	wantKeys(t, b, "", "moved/b")
}

// The link may lead to a volume that is not mounted.
func TestBrokenLinkIsNoMissingObject(t *testing.T) {
	for _, link := range []string{"t", "t/0"} {
		root := t.TempDir()
		check(t, os.MkdirAll(filepath.Dir(filepath.Join(root, link)), 0o700))
		check(t, os.Symlink(filepath.Join(root, "unmounted"), filepath.Join(root, link)))
		b := open(t, remoteconfig.Store{Folder: root}, Env{})
		_, getErr := get(t.Context(), b, "t/0/key", 0, -1)
		_, listErr := list(t.Context(), b, "t/0/")
		_, allErr := list(t.Context(), b, "")
		for _, err := range []error{getErr, listErr, allErr, b.Delete(t.Context(), "t/0/key"), b.AbortUploads(t.Context(), "t/0/key")} {
			wantError(t, err, ErrNoBucket, "leads nowhere")
		}
	}
}
