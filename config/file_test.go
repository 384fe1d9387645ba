package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Files are read as Windows and its editors save them.
func TestFilesOfOtherEditors(t *testing.T) {
	const text = "broker.id=7\r\nzookeeper.connect=h:1\r\nlog.dirs=/a,\\\r\n  /b\r\n"
	var utf16 strings.Builder
	for _, r := range "\ufeff" + text {
		utf16.Write([]byte{byte(r), byte(r >> 8)})
	}
	for name, content := range map[string]string{"plain": text, "UTF-8": "\ufeff" + text, "UTF-16": utf16.String()} {
		s, report, err := Load(write(t, content), nil)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if b := s.Broker(); b.ID != 7 || !slices.Equal(b.Storage.Dirs, []string{"/a", "/b"}) || report.Unknown != nil {
			t.Errorf("%s: broker %+v, report %+v; want broker.id 7, directories /a and /b, no unknown property", name, b, report)
		}
	}
	if _, _, err := Load(write(t, utf16.String()[2:]), nil); err == nil || !strings.Contains(err.Error(), "UTF-16 without a byte order mark") {
		t.Error(err)
	}
}

// The name of a log directory has letters beyond ASCII, and the UTF-8 file has no byte order mark.
func TestLogDirectoriesWithLetters(t *testing.T) {
	base := t.TempDir()
	dir := filepath.Join(base, "données", "kafka")
	file := write(t, "zookeeper.connect=h:1\nlog.dirs="+dir+"\n")
	misreadDir := filepath.Join(base, "donn\u00c3\u00a9es", "kafka")

	s, report, err := Load(file, nil)
	if err != nil || s.Broker().Storage.Dirs[0] != misreadDir || len(report.Warnings) != 1 || !strings.Contains(report.Warnings[0], dir) {
		t.Errorf("no directory exists: report %+v, error %v; want %s and one warning that names %s", report, err, misreadDir, dir)
	}
	if err := os.Mkdir(filepath.Dir(dir), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, _, err = Load(file, nil); err == nil || !strings.Contains(err.Error(), dir) || !strings.Contains(err.Error(), misreadDir) {
		t.Errorf("only the intended directory exists: error %v, want one that names %s and %s", err, dir, misreadDir)
	}
	for _, marked := range []string{"\ufeffzookeeper.connect=h:1\nlog.dirs=" + dir, "zookeeper.connect=h:1\nlog.dirs=" + strings.ReplaceAll(dir, "é", `\u00e9`)} {
		if s, report, err = Load(write(t, marked), nil); err != nil || s.Broker().Storage.Dirs[0] != dir || report.Warnings != nil {
			t.Errorf("with %q: report %+v, error %v; want directory %s and no warning", marked, report, err, dir)
		}
	}
	if err := os.Mkdir(filepath.Dir(misreadDir), 0o700); err != nil {
		t.Fatal(err)
	}
	if s, report, err = Load(file, nil); err != nil || s.Broker().Storage.Dirs[0] != misreadDir || report.Warnings != nil {
		t.Errorf("Kafka's directory exists: report %+v, error %v; want %s and no warning", report, err, misreadDir)
	}
}

func TestLogDirectoriesInQuotes(t *testing.T) {
	dir := t.TempDir()
	if _, _, err := Load(write(t, "zookeeper.connect=h:1\nlog.dirs=\""+dir+",/b\"\n"), nil); err == nil || !strings.Contains(err.Error(), "without quotes") {
		t.Error(err)
	}
	if _, report, err := Load(write(t, "zookeeper.connect=h:1\nlog.dirs='/no/such/directory'\n"), nil); err != nil || len(report.Warnings) != 1 {
		t.Errorf("a new directory in quotes: report %+v, error %v; want one warning, because Kafka takes the quotes as part of the name", report, err)
	}
}

func TestNamesThatAreMeantOtherwise(t *testing.T) {
	for name, want := range map[string]string{"Broker.ID": "broker.id", "log_dirs": "log.dirs", "numPartitions": "num.partitions", "retention.ms": "log.retention.ms", "Retention.MS": "log.retention.ms", "mine": "", "custom.id": ""} {
		_, report, err := Load("", []string{name + "=1"})
		if err != nil || !slices.Equal(report.Unknown, []string{name}) {
			t.Errorf("%s: report %+v, error %v; want it as the only unknown property", name, report, err)
		} else if want == "" && report.Warnings != nil || want != "" && !slices.Equal(report.Warnings, []string{name + " has no effect; write " + want}) {
			t.Errorf("%s: warnings %q; want one only for a name that stands for a property, here %q", name, report.Warnings, want)
		}
	}
}

// A properties file has no comments after values, and no shell expands it.
func TestLogDirectoriesWrittenForAShell(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Chdir(home)
	mistakes := []string{"data # big disk", "data\t#big", "data ; big disk", "data // big disk", "data;", "~/data", "$HOME/data", "${HOME}/data", "%h/data", "$(pwd)/data", "`pwd`/data",
		"$NOT_SET/data", "~somebody/data", home + "/data " + home + "/more", home + "/data:" + home + "/more", home + "/dat*", "[data]"}
	unknown := []string{"$NOT_SET/data", "~somebody/data"} // nobody can tell what they stand for
	load := func(dirs string) (Report, error) {
		_, report, err := Load(write(t, "zookeeper.connect=h:1\nlog.dirs="+dirs+"\n"), nil)
		return report, err
	}
	for _, dirs := range mistakes {
		if report, err := load(dirs); err != nil || len(report.Warnings) != 1 || !strings.Contains(report.Warnings[0], dirs) {
			t.Errorf("%s, nothing exists: warnings %q, error %v; want one warning", dirs, report.Warnings, err)
		}
	}
	if err := os.Mkdir("data", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, dirs := range mistakes {
		if _, err := load(dirs); (err == nil) != slices.Contains(unknown, dirs) {
			t.Errorf("%s, data exists: error %v", dirs, err)
		}
	}
	if err := os.Mkdir("data # big disk", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, dirs := range []string{"data # big disk", "my data", "disk#2", "a~b", "/mnt/pci-0000:00:1f.2/kafka"} {
		if report, err := load(dirs); err != nil || report.Warnings != nil {
			t.Errorf("%s: warnings %q, error %v; want none", dirs, report.Warnings, err)
		}
	}
}
