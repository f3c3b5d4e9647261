package config

import (
	"strings"
	"testing"
)

func TestArchiveNeedsItsTarget(t *testing.T) {
	const share, typo = "backup: {targets: [{name: share, directory: /mnt/share}]}\n", "audit: {archive: shrae}\n"
	for name, tt := range map[string]struct {
		file, current, proposed string
		rejected                bool
	}{
		"known target":     {share, "{}", "audit: {archive: share}", false},
		"unknown target":   {share, "{}", typo, true},
		"another typo":     {share, "audit: {archive: other}", typo, true},
		"overridden":       {share + "audit: {archive: share}", "{}", typo, false},
		"unrelated change": {share, typo, typo + "vault: {enabled: true}", false},
		"unset":            {share, typo, "{}", false},
	} {
		c, err := nodeWith(t, tt.file, "").WithCluster(valuesOf(t, tt.current))
		if err != nil {
			t.Fatalf("%s: the node rejects its current settings: %v", name, err)
		}
		err = c.CheckCluster(valuesOf(t, tt.proposed))
		if (err != nil) != tt.rejected || err != nil && !strings.HasPrefix(fieldOf(err), `audit.archive: "shrae"`) {
			t.Errorf("%s: got %v, want audit.archive rejected: %t", name, err, tt.rejected)
		}
	}
}
