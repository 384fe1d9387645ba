package main

import (
	"maps"
	"path"
	"regexp"
	"slices"
)

// A test is a top-level function that go test runs.
type test struct {
	folder string // relative to the repository
	name   string
}

func (t test) String() string { return t.folder + " " + t.name }

// matchingTests returns the tests of the working tree whose folder and name match.
func matchingTests(r repository, pattern *regexp.Regexp) ([]test, error) {
	current, err := currentDeclarations(r)
	if err != nil {
		return nil, err
	}
	var tests []test
	for _, folder := range slices.Sorted(maps.Keys(current)) {
		tests = append(tests, testsOf(folder, current[folder], func(t test) bool { return pattern.MatchString(t.String()) })...)
	}
	return withoutRepeats(tests), nil
}

// changedTests returns the tests of the working tree that the last changes have added or changed. Those whose own
// function has changed come first, and among them the newest. The schedule gives them the most time.
func changedTests(r repository, commits int) ([]test, error) {
	current, err := currentDeclarations(r)
	if err != nil {
		return nil, err
	}
	changes, err := r.lastChanges(commits)
	if err != nil {
		return nil, err
	}
	var direct, indirect []test
	for _, c := range changes {
		files := byFolder(c.files)
		for _, folder := range slices.Sorted(maps.Keys(files)) {
			names, err := namesChangedBy(r, c, files[folder])
			if err != nil {
				return nil, err
			}
			users := withUsers(names, current[folder])
			direct = append(direct, testsOf(folder, current[folder], func(t test) bool { return slices.Contains(names, t.name) })...)
			indirect = append(indirect, testsOf(folder, current[folder], func(t test) bool { return users[t.name] })...)
		}
	}
	return withoutRepeats(append(direct, indirect...)), nil
}

// namesChangedBy compares the files of one folder together, so a declaration that moves between them has not changed.
func namesChangedBy(r repository, c change, files []string) ([]string, error) {
	var before, after map[string][]byte
	var err error
	if c.before != "" {
		before, err = r.read(c.before, files)
		if err != nil {
			return nil, err
		}
	}
	if c.after == "" {
		after, err = r.readCurrent(files)
	} else {
		after, err = r.read(c.after, files)
	}
	return changedNames(declarationsOf(before), declarationsOf(after)), err
}

// currentDeclarations returns the declarations of the working tree's test files, by their folders.
func currentDeclarations(r repository) (map[string][]declaration, error) {
	all, err := r.currentFiles()
	if err != nil {
		return nil, err
	}
	declarations := map[string][]declaration{}
	for folder, files := range byFolder(all) {
		contents, err := r.readCurrent(files)
		if err != nil {
			return nil, err
		}
		declarations[folder] = declarationsOf(contents)
	}
	return declarations, nil
}

func testsOf(folder string, declarations []declaration, isWanted func(test) bool) []test {
	var tests []test
	for _, d := range declarations {
		t := test{folder: folder, name: d.name}
		if d.isTest && isWanted(t) {
			tests = append(tests, t)
		}
	}
	return tests
}

func byFolder(files []string) map[string][]string {
	folders := map[string][]string{}
	for _, file := range files {
		folders[path.Dir(file)] = append(folders[path.Dir(file)], file)
	}
	return folders
}

// withoutRepeats keeps the first occurrence of each test.
func withoutRepeats(tests []test) []test {
	seen := map[test]bool{}
	var unique []test
	for _, t := range tests {
		if !seen[t] {
			seen[t] = true
			unique = append(unique, t)
		}
	}
	return unique
}
