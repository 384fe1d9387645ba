package podconfig

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// The kubelet replaces the Secret while a pod reads it. The pod must not take the rest of the old folder for the Secret.
func TestSecretIsReplacedDuringARead(t *testing.T) {
	pod := podWith(t, Spec{}, map[string]string{"users/..old/broker": "b", "users/..new/broker": "b", "users/..new/alice": "a"})
	path := func(name string) string { return filepath.Join(pod.Dirs.users(), name) }
	if err := errors.Join(syscall.Mkfifo(path("..old/pause"), 0o600), os.Symlink("..old", path("..data"))); err != nil {
		t.Fatal(err)
	}
	replaced := make(chan error)
	go func() {
		pipe, err := os.OpenFile(path("..old/pause"), os.O_WRONLY, 0) // returns when the reader is here
		if err == nil {
			fmt.Fprint(pipe, "p")
			err = errors.Join(os.Symlink("..new", path("..next")), os.Rename(path("..next"), path("..data")), pipe.Close())
		}
		replaced <- err
	}()
	users, err := pod.Dirs.ReadUsers()
	if err := errors.Join(err, <-replaced); err != nil || users["alice"] != "a" {
		t.Errorf("the users are %v: %v", users, err)
	}
}
