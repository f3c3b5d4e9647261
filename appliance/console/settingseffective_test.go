package console

import (
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/console/settingsform"
	"cryptoserve/engine/access/rbac"
)

func TestSettingsShowEffectiveValues(t *testing.T) {
	b := newSettingsBrowser(t)
	fips := []wire.SettingFromSetup{{Key: "fips.mode", Value: "enabled"}}
	b.nodes = []wire.NodeSettings{{Name: "one", Reported: true, Revision: 7, FromSetup: fips}}
	b.open("fips").expect("selected>enabled (initial setup)<", "<strong>false (default)<")
	b.open("audit").expect("<strong>400d (cluster setting)<")

	b.nodes = append(b.nodes,
		wire.NodeSettings{Name: "two"},
		wire.NodeSettings{Name: "three", Reported: true, Revision: 7, Overridden: []string{"fips.mode"}},
		wire.NodeSettings{Name: "four", Reported: true, Revision: 7, Pending: []string{"fips.mode"}})
	b.open("fips").expect("enabled (initial setup) on one; not reported on two", "file on three", "restart on four")
}

func TestAnOverriddenSettingShowsItsValue(t *testing.T) {
	b := newSettingsBrowser(t)
	b.nodes = []wire.NodeSettings{{
		Name: "one", Reported: true, Revision: 7, Overridden: []string{"audit.keep"},
		FromFile: []wire.SettingFromSetup{{Key: "audit.keep", Value: "30d"}},
	}}
	b.open("audit").expect("<strong>30d (node configuration)<")
}

func TestShorterRetentionLooksDangerous(t *testing.T) {
	const red = `class="strong danger" name="save"`
	b := newSettingsBrowser(t, rbac.ChangeClusterSettings)
	for period, want := range map[string]bool{"12m": true, "": true, "500d": false, "0": false} {
		b.open("audit").submit("audit.keep", period).expect(`name="save"`)
		if got := strings.Contains(b.body, red); got != want {
			t.Errorf("from 400d to %q: red button = %t, want %t", period, got, want)
		}
	}

	delete(b.values, "audit.keep")
	keep := []wire.SettingFromSetup{{Key: "audit.keep", Value: "400d"}}
	b.nodes = []wire.NodeSettings{{Name: "one", Reported: true, Revision: 7, FromSetup: keep}}
	b.warnings = []string{"Careful."}
	b.open("audit").submit("audit.keep", "12m").expect(red, deletionWarning, "<code>400d (initial setup)<")
	b.save().expect(red) // the warning was not accepted
}

func TestAdoptingAShorterRetentionLooksDangerous(t *testing.T) {
	b := newSettingsBrowser(t, rbac.AdoptClusterSettings)
	adopt := *operationsByName["adopt-cluster-settings"]
	adopt.targetName = nil // the test's API lists no members

	for period, want := range map[string]bool{`"12m"`: true, `"500d"`: false} {
		b.own = map[string][]wire.SettingChange{"one": {{Field: "audit.keep", Before: `"400d"`, After: period}}}
		p, err := adopt.page(b.v, "one", nil, nil)
		if err != nil {
			t.Fatal(err)
		}

		if got := strings.Contains(renderedHTML(b.v, p), `class="strong danger"`); got != want {
			t.Errorf("from 400d to %s: red button = %t, want %t", period, got, want)
		}
	}
}

func TestRequiredSettingsComeFirst(t *testing.T) {
	b := newSettingsBrowser(t, rbac.ChangeClusterSettings).open("logins?list=sign_in.providers&entry=corp")
	var places []int
	for _, part := range []string{`id="f-base_dn"`, `id="f-ca"`, `<details class="advanced">`, `id="f-timeout"`} {
		places = append(places, strings.Index(b.expect(part).body, part))
	}
	if !slices.IsSorted(places) {
		t.Errorf("got the positions %v, want a required field, a common one, the fold and an advanced one", places)
	}

	b.open("limits").submit("limits.request_memory_bytes", "1k").expect(`<details class="advanced" open>`)
}

func TestDocumentedRequirementsAreRanked(t *testing.T) {
	for _, f := range settingsform.All() {
		documented := f.List != "" && strings.Contains(f.Help, "Required")
		required := func(variant string) bool { return f.Rank(variant) == settingsform.Required }
		if documented && !required("") && !slices.ContainsFunc(f.Variants, required) {
			t.Errorf("%s is missing from requiredFields", f.Key())
		}
	}
}
