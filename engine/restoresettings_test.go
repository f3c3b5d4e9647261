package engine_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/entity"
)

func TestRestoreAppliesLostRestrictionsOfClusterSettings(t *testing.T) {
	t.Parallel()
	ctx, validated := t.Context(), func(c *engine.Config) { c.Settings = &enginetest.Peers{} }
	change := func(k *backupFixture, document string) {
		t.Helper()
		var set map[string]any
		k.check(json.Unmarshal([]byte(document), &set))
		owner := k.userNamed(fmt.Sprint("owner-", len(document)), entity.Owner, entity.Operator)
		k.check(second(k.engine.ChangeClusterSettings(ctx, owner, set, nil, fleet.SettingsOptions{Confirm: true})))
	}
	const (
		corp     = `{"bind_password":"one","name":"corp","role_mapping":{"interns":["admin"],"staff":["admin"]}}`
		narrowed = `{"bind_password":"two","name":"corp","role_mapping":{"staff":["admin"]}}`
	)
	lost := newRecoveryFixture(t, validated)
	unset := lost.create("local").Backup
	change(lost, `{"vault.enabled":true,"proxies":["10.0.0.1"],"sign_in.providers":[`+corp+`,{"name":"partner"}]}`)
	older := lost.create("local").Backup
	change(lost, `{"vault.enabled":false,"audit.keep":"1d","sign_in.providers":[`+narrowed+`]}`)
	newer := lost.create("local").Backup

	site := lost.rebuildSite(older, validated)
	change(site, `{"proxies":["10.9.0.1"],"sign_in.providers":[`+corp+`,{"name":"partner"},{"name":"own"}]}`)
	restore := func(id, want string) *fleet.Restored {
		t.Helper()
		done, err := site.restore(id, fleet.RestoreSpec{NewCluster: true, Force: true})
		site.check(err)
		values, err := fleet.OpenSettings(ctx, sharedHSM, site.store.View().ClusterSettings())
		site.check(err)
		if got := string(values.Encode()); got != want {
			t.Fatalf("the settings are\n%s, want\n%s", got, want)
		}
		return done
	}
	const want = `{"proxies":["10.9.0.1"],"sign_in.providers":[` + narrowed + `,{"name":"own"}],"vault.enabled":%t}`
	plan := restore(newer, fmt.Sprintf(want, false)).Report.Plan
	if !strings.Contains(fmt.Sprint(plan.Changed), "removes sign_in.providers[partner]") || !strings.Contains(fmt.Sprint(plan.Skipped), "audit.keep") {
		t.Errorf("the plan does not name the applied and the omitted changes: %+v", plan)
	}
	restore(older, fmt.Sprintf(want, false))
	change(site, `{"vault.enabled":true}`)
	restore(newer, fmt.Sprintf(want, true)) // the cluster has now seen the backup's changes

	change(lost, `{"sign_in.base_url":"https://keys"}`)
	newer = lost.create("local").Backup
	site = lost.rebuildSite(unset, validated)
	restore(newer, `{"proxies":["10.0.0.1"],"sign_in.base_url":"https://keys","sign_in.providers":[`+narrowed+`],"vault.enabled":false}`)
}
