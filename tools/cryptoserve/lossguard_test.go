package main

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

func TestVersionViewsShowAForcedDestruction(t *testing.T) {
	v := wire.Version{DestroyAt: "2027-01-05T10:00:00Z", DestroyForced: true}
	if got := fmt.Sprint(versionView(v)); !strings.Contains(got, "forced no use or attempt delays its date") {
		t.Errorf("got %s, want the destruction marked as forced", got)
	}
}
