package manifest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"cryptoserve/engine/sys/yamlfile"
)

func TestFilesMustNotDeclareTheSameThing(t *testing.T) {
	n := newTenant(t)
	f, err := Parse(
		Source{Name: "a", Data: []byte("applications: [{name: blog}, {name: shop, grants: [{context: c, decrypt: true}]}]\nsettings: {destroy_wait_days: 9}")},
		Source{Name: "b", Data: []byte("contexts: [{name: c}]\n---\napplications: [{name: shop, grants: []}]\nsettings: {destroy_wait_days: 8}")},
	)
	n.Check(err)
	const want = `b: line 3: applications[0].name: application "shop" is already declared on line 1 of a; merge the two entries
b: line 4: settings.destroy_wait_days: is already set on line 2 of a; remove one`
	if _, err = NewPlan(t.Context(), n.owner, f, ""); !strings.HasSuffix(fmt.Sprint(err), want) {
		t.Errorf("got:\n%v\nwant suffix:\n%s", err, want)
	}
}

func TestBlockTextAndAnchors(t *testing.T) {
	n := newTenant(t)
	n.apply("x-common: &common\n  description: >\n    one\n    two\ncontexts: [{<<: *common, name: a}]\npolicies: [{name: p, expression: \"true\\n\"}]")
	if got := n.export().Contexts[0].Description; got != "one two" {
		t.Errorf("the description is %q", got)
	}
	n.expectChanges(n.plan("policies:\n  - name: p\n    expression: |\n      true\n"))
}

// Each fragment with an @ gets a unique number, which must reach the manifest.
func TestAnyManifestIsUsedCompletelyOrRejectedWithALine(t *testing.T) {
	fragments := []string{
		"contexts:\n  - name: c@\n", "  - name: n@\n", "    rotation_days: 0@\n", "    description: >\n      d@\n",
		"policies: [{name: p@}]\n", "applications: [{grants: [{context: g@}]}]\n", `{"keys": [{"name": "k@"}]}` + "\n",
		"settings: {destroy_wait_days: @}\n", "settings: {resident_key_limit: '0@'}\n", "x-keys: [k@]\n", "text@\n",
		"---\n", "---\n", "---\n# empty\n---\n", "...\n", "\n",
	}
	r, accepted := rand.New(rand.NewPCG(1, 2)), 0
	for range 3000 {
		sources, numbers := []Source{{Name: "a", Data: []byte("version: 1\n")}, {Name: "b", Optional: true}}, []string{}
		for i := range 1 + r.IntN(6) {
			s, fragment, number := &sources[r.IntN(2)], fragments[r.IntN(len(fragments))], fmt.Sprint(7100+i)
			if s.Data = append(s.Data, strings.ReplaceAll(fragment, "@", number)...); strings.Contains(fragment, "@") {
				numbers = append(numbers, number)
			}
		}
		f, err := Parse(sources...)
		if err == nil {
			err = f.err()
		}
		if problems, ok := errors.AsType[Problems](err); ok {
			if p := problems[0]; p.Line == 0 || p.File == "" {
				t.Fatalf("%q, %q: the error has no place: %v", sources[0].Data, sources[1].Data, p)
			}
			continue
		}
		accepted++
		for _, number := range numbers {
			if !strings.Contains(encode(f.Manifest), number) {
				t.Fatalf("%q, %q: %s is missing", sources[0].Data, sources[1].Data, number)
			}
		}
	}
	if accepted < 300 {
		t.Errorf("only %d manifests are valid", accepted)
	}
}

func TestOversizedManifestIsNotPlanned(t *testing.T) {
	data := []byte("contexts: [" + strings.Repeat("a,", 2*maxProblems) + "]")
	_, err := Parse(Source{Name: "f", Data: data})
	if problems, _ := errors.AsType[Problems](err); len(problems) != maxProblems {
		t.Errorf("got %d problems, want %d", len(problems), maxProblems)
	}
	document, err := yamlfile.Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	for _, earlier := range []size{{items: maxItems}, {values: maxValues}} {
		if earlier.add(document) == nil {
			t.Errorf("%+v was accepted", earlier)
		}
	}
}

func TestManifestOfAFullTenantIsNotOversized(t *testing.T) {
	const grant = "{context: a, encrypt: true, decrypt: true}"
	document, err := yamlfile.Parse([]byte("contexts: [{name: a, description: b}]\n" +
		"applications: [{name: a, team: b, environment: c, grants: [" + grant + ", " + grant + ", " + grant + "]}]"))
	if err != nil {
		t.Fatal(err)
	}
	var total size
	for i := range 100_000 {
		if err := total.add(document); err != nil {
			t.Fatalf("application %d: %v", i, err)
		}
	}
}
