package doctest

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

var (
	// releaseOrProtocol matches the number of one of the product's releases or cluster protocol versions.
	releaseOrProtocol = regexp.MustCompile(`\s1\.[0-6]\.0\b|protocol\s+version\s+\d`)

	// upgradePages may describe older releases.
	upgradePages = []string{"operate/upgrades.md", "runbooks/upgrade-rollback.md", "reference/compatibility.md"}

	// oldDataWarnings limits each other page's warnings about old backups and records.
	oldDataWarnings = map[string]int{
		"operate/ca.md":                2,
		"reference/audit-records.md":   1,
		"reference/keys.md":            1,
		"reference/nodes.md":           1,
		"reference/recovery.md":        1,
		"runbooks/rolled-back-node.md": 1,
		"security/auditors.md":         1,
	}
)

func TestUserPagesDescribeTheCurrentRelease(t *testing.T) {
	testenv.Convention(t)

	for file, page := range Files(t, root, ".md") {
		name, inManual := strings.CutPrefix(file, manual)
		if !inManual || strings.HasPrefix(name, "internals/") || slices.Contains(upgradePages, name) {
			continue
		}

		mentions := releaseOrProtocol.FindAllString(page, -1)
		if len(mentions) > oldDataWarnings[name] {
			t.Errorf("%s names a release or protocol version %d times, want at most %d: %q; describe older releases in one of %q",
				file, len(mentions), oldDataWarnings[name], mentions, upgradePages)
		}
	}
}
