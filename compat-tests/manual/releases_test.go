package manual

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// upgradePages have all that the manual says about other releases of Gracchus.
var upgradePages = []string{"docs/reference/upgrades.md", "docs/reference/compatibility.md", "docs/design/stored-formats.md"}

// TestPagesDescribeToday fails if another page of the manual compares releases of Gracchus.
func TestPagesDescribeToday(t *testing.T) {
	for _, page := range allPages(t) {
		inManual := page.Path == "README.md" || strings.HasPrefix(page.Path, "docs/") || strings.HasPrefix(page.Path, "examples/")
		if !inManual || slices.Contains(upgradePages, page.Path) {
			continue
		}
		for _, at := range otherReleases(string(page.Source)) {
			t.Errorf("%s:%d: %q speaks of other releases of Gracchus: move that to %s, or write \"of Kafka\" after it",
				page.Path, page.Line(at[0]), page.Source[at[0]:at[1]], upgradePages[0])
		}
	}
}

var (
	// A space in these phrases may be a line break.
	releasePhrase = regexp.MustCompile(`(?i)\b(?:` + strings.ReplaceAll(strings.Join([]string{
		`(?:earlier|older|old|previous|former|later|newer|this) releases?(?: of Kafka)?`,
		`(?:earlier|older|previous|former|newer) (?:Gracchus|builds?)`,
		`(?:earlier|older|previous|former) charts?`,
		`(?:releases?|versions?) of Gracchus`,
		`releases? (?:without|with this|that (?:has|lacks))`,
		`(?:since|before|until|from) [0-9a-f]*(?:[0-9][a-f]|[a-f][0-9])[0-9a-f]*`,
		`commit [0-9a-f]{7,}`,
	}, "|"), " ", `\s+`) + `)\b`)
	ofKafka = regexp.MustCompile(`of\s+Kafka$`)
)

// otherReleases returns the start and the end of each phrase in a text that compares releases of Gracchus.
func otherReleases(text string) [][]int {
	return slices.DeleteFunc(releasePhrase.FindAllStringIndex(text, -1), func(at []int) bool { return ofKafka.MatchString(text[at[0]:at[1]]) })
}

func TestOtherReleasesAreFound(t *testing.T) {
	for text, want := range map[string]bool{
		"Kafka and an earlier\nrelease ignore it.":     true,
		"Older releases do not send it.":               true,
		"Every broker must be on this release.":        true,
		"Go back to a release without tiered storage.": true,
		"An older Gracchus skips it.":                  true,
		"Earlier charts set no marks.":                 true,
		"It has worked since 12ab34c.":                 true,
		"Commit 12ab34cd began that.":                  true,
		"Older releases of Kafka lack it.":             false,
		"Upgrade an older Kafka first.":                false,
		"A worker releases the earlier record.":        false,
		"Build a release.":                             false,
	} {
		if got := len(otherReleases(text)) > 0; got != want {
			t.Errorf("%q: found is %t, want %t", text, got, want)
		}
	}
}
