package state

import (
	"strings"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func TestVersionQuotaIsCheckedAtApplyTime(t *testing.T) {
	create := statetest.NewContext("ten-a", "quota", statetest.KeyID("quota", 1))
	rotate := byApplication(entity.Target{Context: statetest.Orchard}, statetest.Rotation(2, 9))

	for name, tt := range map[string]struct {
		protocol uint32
		command  command.Command
		used     int
		rejected bool
	}{
		"owner, last version":       {7, statetest.ByOwner(create), 999, false},
		"owner, full":               {7, statetest.ByOwner(create), 1000, true},
		"application, last version": {7, rotate, 899, false},
		"application, last tenth":   {7, rotate, 900, true},
		"appliance":                 {7, create, 1000, false},
		"version 6":                 {6, statetest.ByOwner(create), 1000, false},
	} {
		for scope, tenant := range map[entity.QuotaScope]string{entity.PerTenant: "ten-a", entity.PerCluster: ""} {
			db := worldAtProtocol(t, tt.protocol)
			setQuota(db, entity.QuotaKeyVersions, scope, 1000)
			setRecordCount(db, tableVersions, tenant, "", tt.used)

			out := statetest.Apply(t, db, Apply, tt.command)[0]
			message, _ := command.RejectionMessage(out.Detail)
			named := strings.Contains(message, "quotas.key_versions_per_"+string(scope))
			if rejected := named && out.Cause == command.CauseQuota; rejected != tt.rejected {
				t.Errorf("%s, per %s: got %+v, want a quota rejection: %v", name, scope, out, tt.rejected)
			}
		}
	}
}
