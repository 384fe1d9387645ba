package main

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// repository is the root folder of a git repository. Its methods take and return paths relative to that folder.
type repository string

// testFiles is git's pattern for the test files in all folders.
const testFiles = "*_test.go"

// A change is a commit, or the work that is not committed yet.
type change struct {
	files  []string // the test files that it has added, changed or removed
	before string   // the commit before it; empty if there is none
	after  string   // its commit; empty for the working tree
}

// lastChanges returns the uncommitted change, and then the newest commits that have changed a test file.
func (r repository) lastChanges(commits int) ([]change, error) {
	edited, err := r.list("diff", "-z", "--name-only", "--no-renames", "HEAD", "--", testFiles)
	if err != nil {
		return nil, err
	}
	untracked, err := r.list("ls-files", "-z", "--others", "--exclude-standard", "--", testFiles)
	if err != nil {
		return nil, err
	}
	changes := []change{{files: append(edited, untracked...), before: "HEAD"}}

	log, err := r.list("log", "-z", "--no-merges", fmt.Sprint("--max-count=", commits), "--format=%H %P", "--", testFiles)
	if err != nil {
		return nil, err
	}
	for _, line := range log {
		commit, parent, _ := strings.Cut(line, " ")
		files, err := r.list("diff-tree", "-z", "-r", "--root", "--name-only", "--no-commit-id", commit, "--", testFiles)
		if err != nil {
			return nil, err
		}
		changes = append(changes, change{files: files, before: parent, after: commit})
	}
	return changes, nil
}

// currentFiles returns the test files of the working tree. It needs no git. Like the go command, it passes over testdata
// and hidden folders.
func (r repository) currentFiles() ([]string, error) {
	var files []string
	err := fs.WalkDir(os.DirFS(string(r)), ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		isHidden := file != "." && strings.HasPrefix(entry.Name(), ".")
		if entry.IsDir() && (isHidden || entry.Name() == "testdata") {
			return fs.SkipDir
		}
		if !isHidden && strings.HasSuffix(file, "_test.go") {
			files = append(files, file)
		}
		return nil
	})
	return files, err
}

// read returns the contents of those files that exist in a commit, by their paths.
func (r repository) read(commit string, files []string) (map[string][]byte, error) {
	existing, err := r.list(append([]string{"ls-tree", "-z", "--name-only", commit, "--"}, files...)...)
	if err != nil {
		return nil, err
	}
	contents := map[string][]byte{}
	for _, file := range existing {
		contents[file], err = r.git("cat-file", "blob", commit+":"+file)
		if err != nil {
			return nil, err
		}
	}
	return contents, nil
}

// readCurrent is read for the working tree.
func (r repository) readCurrent(files []string) (map[string][]byte, error) {
	contents := map[string][]byte{}
	for _, file := range files {
		content, err := os.ReadFile(r.path(file))
		if os.IsNotExist(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		contents[file] = content
	}
	return contents, nil
}

func (r repository) path(file string) string { return filepath.Join(string(r), file) }

// list runs a command of git that ends each item with a zero byte.
func (r repository) list(args ...string) ([]string, error) {
	out, err := r.git(args...)
	return strings.FieldsFunc(string(out), func(c rune) bool { return c == 0 }), err
}

func (r repository) git(args ...string) ([]byte, error) {
	cmd := exec.Command("git", append([]string{"-C", string(r)}, args...)...)
	var said strings.Builder
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("git %s: %w: %s", args[0], err, strings.TrimSpace(said.String()))
	}
	return out, nil
}
