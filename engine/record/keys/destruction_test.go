package keys

import "testing"

func TestDestructionKindOfOlderVersions(t *testing.T) {
	for name, c := range map[string]struct {
		version Version
		want    DestructionKind
	}{
		"not scheduled":   {Version{Reason: ReasonTransitDeleted}, NoDestruction},
		"user":            {Version{DestroyAt: 1, Reason: "retired"}, UserDestruction},
		"Vault client":    {Version{DestroyAt: 1, Reason: ReasonTransitTrimmed}, ClientDestruction},
		"PKCS#11 client":  {Version{DestroyAt: 1, KeyName: "web", Reason: ReasonDeletedBy + "app_1"}, ClientDestruction},
		"stored kind":     {Version{DestroyAt: 1, Reason: ReasonTransitDeleted, Destruction: Destruction{Kind: UserDestruction}}, UserDestruction},
		"deleted, active": {Version{DestroyAt: 1, Reason: "resumed", Deleted: true}, ClientDestruction},
	} {
		if got := c.version.DestructionKind(); got != c.want {
			t.Errorf("%s: got kind %d, want %d", name, got, c.want)
		}
	}
}
