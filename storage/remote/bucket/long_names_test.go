package bucket

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
)

func TestFolderTakesTheLongestTopicNames(t *testing.T) {
	root := t.TempDir()
	b, data := open(t, remoteconfig.Store{Folder: root}, Env{}), randomBytes(100)
	var keys []string
	for _, topic := range []string{strings.Repeat("t", 232), strings.Repeat("t", 233), strings.Repeat("t", 249), "x" + strings.Repeat("ü", 300)} {
		dir := topic + "-AQAAAAAAAAAAAAAAAAAAAA/"
		keys = append(keys, dir+"0/key")
		check(t, put(t.Context(), b, dir+"0/key", data))
		wantObject(t, b, dir+"0/key", data)
		wantKeys(t, b, dir, dir+"0/key")
		wantKeys(t, b, topic+"-", dir+"0/key")
		check(t, b.AbortUploads(t.Context(), dir))
	}
	wantKeys(t, b, "", keys...)
	_, err := os.Stat(filepath.Join(root, keys[0])) // it fits, so it is where the plugin has it
	check(t, err)
	format7 := strings.Repeat("t", 200) + "+gracchus-continued/" + strings.Repeat("t", 49) + "-AQAAAAAAAAAAAAAAAAAAAA/0/key"
	_, err = os.Stat(filepath.Join(root, format7)) // later releases must find it there
	check(t, err)
	check(t, b.Delete(t.Context(), keys...))
	if entries, err := os.ReadDir(root); err != nil || len(entries) > 0 {
		t.Errorf("the deletion left %v (%v)", entries, err)
	}
}
