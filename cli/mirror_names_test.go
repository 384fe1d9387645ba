package cli

import (
	"testing"
	"testing/synctest"
)

func TestMirrorOnlyNamesACanaryOfBothClusters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := useSites(t)
		s.start(oldSite, "gracchus.create.topics=orders,__canary")
		s.start(newSite, "gracchus.create.topics=__canary")
		const note = "__canary: skipped: this cluster has its own topic of this name"
		wantParts(t, succeedLine(t, "", "mirror create old --topics .*").err, note)
		succeedLine(t, "", "mirror follow old")
		wantParts(t, succeedLine(t, "", "mirror promote old --still 0s --yes").err, note)
		succeedLine(t, "", "mirror follow old --topics .* --yes")
	})
}
