package server_test

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

const showKMIPKey = "GET " + kmipObjects + "/id-1"

// changeKMIPKey changes the object id-1 as a client would.
func (f *fixture) changeKMIPKey(change func(*entity.KMIPObject)) {
	record := f.tenant().KMIPObject("id-1")
	o := record.KMIP.Clone()
	change(o)
	f.Apply(command.UpdateKMIPObject{Secret: record.SecretRef, Object: *o, At: f.Clock.Now().UnixMilli()})
}

// expectWithout is like expectResponse for a successful request whose response must not contain a text.
func (f *fixture) expectWithout(request, text string) {
	f.tb.Helper()
	if a := f.run(request); a.StatusCode != 200 || strings.Contains(string(a.body), text) {
		f.tb.Errorf("%s: %s, want 200 without %q: %s", request, a.Status, text, a.body)
	}
}

func TestRecoveringADestroyedObjectKeepsItsLocks(t *testing.T) {
	t.Parallel()
	f := newKMIPObjectFixture(t)
	f.changeKMIPKey(func(o *entity.KMIPObject) { o.Sensitive, o.Attributes = true, nil })
	f.mustRun(destroyKMIPKey)
	f.expectResponse(recoverKMIPKey, 200, `"state":"active"`, `"sensitive":true`, `"cause":"sensitive"`, `"cause":"attributes"`)
	f.expectResponse(recoverKMIPKey, 409, "already recovered", "kmip object unlock")
	f.expectResponse(showKMIPKey, 200, `"sensitive":true`)
	f.expectWithout(unlockKMIPKey, "sensitive")
	f.expectResponse(unlockKMIPKey, 409, "no lock")
}

func TestUndoShowsTheValuesThatItReplaces(t *testing.T) {
	t.Parallel()
	f := newKMIPObjectFixture(t)
	attribute := func(name, kind, value string) entity.ObjectAttribute {
		return entity.ObjectAttribute{Name: name, Value: []byte("\x42\x00\x0b" + kind + "\x00\x00\x00\x04" + value + "\x00\x00\x00\x00")}
	}
	f.changeKMIPKey(func(o *entity.KMIPObject) { o.Attributes = append(o.Attributes, attribute("x-salt", "\x08", "aaaa")) })
	f.changeKMIPKey(func(o *entity.KMIPObject) {
		o.Names[0].Value, o.Links = "renamed", nil
		o.Attributes = []entity.ObjectAttribute{attribute("x-host", "\x07", "esx2"), attribute("x-salt", "\x08", "bbbb")}
	})
	f.expectResponse(showKMIPKey, 200,
		`"restores":[{"name":"Name","value":"pool-a"},{"name":"Link","value":"id-2"},{"name":"x-host","value":"esx1"},{"name":"x-salt","value":"4 bytes"}]`,
		`"replaces":[{"name":"x-host","value":"esx2"},{"name":"x-salt","value":"4 bytes"}]`)
	f.expectResponse(recoverKMIPKey, 200, `"replaced":[{"name":"x-host","value":"esx2"},{"name":"x-salt","value":"0x62626262"}]`)
	changes := fmt.Sprint(f.Audit.Last(t).Changes)
	if !strings.Contains(changes, "replaced.x-host esx2") || !strings.Contains(changes, "replaced.x-salt 4 bytes") {
		t.Errorf("the audit record has the changes %s", changes)
	}
}

func TestRecoveryNamesTheObjectThatTookAName(t *testing.T) {
	t.Parallel()
	const conflict = `"name_conflicts":[{"name":"pool-a","object":"id-3"}]`
	for name, free := range map[string]func(*fixture){
		"renamed":   func(f *fixture) { f.changeKMIPKey(func(o *entity.KMIPObject) { o.Names[0].Value = "renamed" }) },
		"destroyed": func(f *fixture) { f.mustRun(destroyKMIPKey) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newKMIPObjectFixture(t)
			free(f)
			f.AddKMIPObject("array", "id-3", enginetest.KMIPKey("pool-a"))
			f.expectResponse(showKMIPKey, 200, conflict)
			f.expectResponse(recoverKMIPKey, 200, `"pool-a (id-1)"`, conflict)
			f.expectResponse(showKMIPKey, 200, conflict)
			f.mustRun(strings.Replace(destroyKMIPKey, "id-1", "id-3", 1))
			f.expectWithout(showKMIPKey, "name_conflicts")
			if name == "renamed" { // the lock remains for the name that was taken
				f.expectResponse(recoverKMIPKey, 200, `"names":["pool-a",`)
				f.expectWithout(showKMIPKey, "locks")
			}
		})
	}
}
