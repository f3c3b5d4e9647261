package server_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/stamp"
)

// generateSigningKey creates an application's key with the label "web" and the ID 01. It sets the variables
// <generated>, <first> and <private> to the paths of the key, its version and its private key object.
func (f *fixture) generateSigningKey() wire.SigningObject {
	f.tb.Helper()
	withSigningGrant(f)
	key := decodeResponse[wire.SigningKeyPair](f.tb, f.run(createSigningKey), http.StatusOK).PrivateKey

	f.vars["generated"] = "/api/v1/keys/" + key.Key
	f.vars["first"] = "/api/v1/key-versions/" + key.KeyID
	f.vars["private"] = "/api/v1/signing-objects/" + key.ObjectID
	return key
}

func signWithVersion(key string, version int) string {
	return fmt.Sprintf(`POST /api/v1/crypto/sign {"key":%q,"message":"AQ==","version":%d}`, key, version)
}

func TestGeneratedKeySignsUntilWithdrawn(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	key := f.generateSigningKey().Key

	f.mustRun("POST <generated>/rotate", "POST <generated>/rotate", signWithVersion(key, 1))
	f.expectResponse(signWithVersion(key, 2), http.StatusConflict, "replaced")
	f.expectObjects("label=web", "pri:web pub:web")
	f.expectObjects("id=01", "pri:web pub:web")

	effects, _ := f.planOf(t, "key.rotate", key)
	if !strings.Contains(effects, "Version 1 is certified") || !strings.Contains(effects, "Version 3 is not certified") {
		t.Errorf("got %q, want version 1 to keep signing and version 3 to stop", effects)
	}

	effects, _ = f.planOf(t, "cluster.master-key-rotate", "")
	kept, stopped, _ := strings.Cut(effects, "stop signing")
	if !strings.Contains(kept, key+" v1") || !strings.Contains(stopped, key+" v3") {
		t.Errorf("got %q, want version 1 to keep signing and version 3 to stop", effects)
	}

	f.mustRun("POST <first>/withdraw")
	f.expectResponse(signWithVersion(key, 1), http.StatusConflict, "withdrawn")
	f.expectObjects("id=01", "")
	if left := f.State.View().CertifiedVersions(); len(left) != 0 {
		t.Errorf("the withdrawal certified %s", left[0].ID)
	}

	f.mustRun(signWithVersion(key, 3), "POST <generated>/rotate")
	f.expectResponse(signWithVersion(key, 3), http.StatusConflict, "replaced")
}

// Canceling the destruction would let the version sign again.
func TestDeletedVersionIsListedUntilWithdrawn(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	key := f.generateSigningKey()

	f.mustRun("DELETE <private>")
	if listed := f.State.View().CertifiedVersions(); len(listed) != 1 || listed[0].ID != key.KeyID {
		t.Errorf("got %d versions, want only the deleted one", len(listed))
	}

	f.mustRun("POST <first>/withdraw")
	if left := f.State.View().CertifiedVersions(); len(left) != 0 {
		t.Errorf("%s is still listed", left[0].ID)
	}
}

// The successor's public key may be published before its first signature.
func TestGeneratedKeyIsDeletedWithoutItsSuccessor(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	key := f.generateSigningKey().Key

	f.mustRun("POST <generated>/rotate", "DELETE <private>", signWithVersion(key, 2))
	f.expectObjects("label=web", "pri:web pub:web")
	f.expectResponse("GET <generated>", http.StatusOK, `"certified":true`)

	f.mustRun("DELETE /api/v1/signing-objects/" + f.tenant().NamedKey(key).ActiveKey + ".private")
	f.expectObjects("label=web", "")
	f.expectResponse("GET <generated>", http.StatusOK, `"label":"web"`, `"deleted":true`)
}

func TestGeneratedKeyOfAnEarlierReleaseSurvivesRotation(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	key := f.generateSigningKey()
	create := command.CreateKey{NamedKey: *f.tenant().NamedKey(key.Key), Version: *f.tenant().Version(key.KeyID)}
	create.NamedKey.Stamps = stamp.Set{}
	create.Version.Stamps = stamp.Set{}
	create.Version.Certified = false

	f.resetState(command.LatestVersion())
	f.mustRun(`POST /api/v1/contexts {"name":"user-pii"}`)
	f.Apply(create)
	f.expectResponse("GET <first>", http.StatusOK, `"certified":true`)
	f.expectAs(sessionToken(alice), "GET <generated>", http.StatusOK, `"certified":true`)

	f.mustRun("POST <generated>/rotate")
	certified := f.State.View().CertifiedVersions()
	if len(certified) != 1 || certified[0].ID != key.KeyID {
		t.Error("want only the generated version to be certified")
	}
}

func TestStoppingTheActiveVersionNamesTheOlderOnes(t *testing.T) {
	t.Parallel()
	for _, change := range []string{"suspend", "deactivate", "compromise"} {
		f := newFixture(t)
		key := f.generateSigningKey().Key
		f.mustRun("POST <generated>/rotate")
		active := f.tenant().NamedKey(key).ActiveKey

		effects, _ := f.planOf(t, "key."+change, active)
		if !strings.Contains(effects, "Version 1 is certified, and also stops signing") {
			t.Errorf("%s: got %q, want version 1 to stop", change, effects)
		}

		f.mustRun("POST /api/v1/key-versions/" + active + "/" + change + ` {"reason":"test"}`)
		f.expectResponse(signWithVersion(key, 1), http.StatusConflict)
		f.expectResponse("GET <generated>", http.StatusOK, "version 1 of "+key+" cannot sign")

		effects, _ = f.planOf(t, "cluster.master-key-rotate", "")
		if resumable := change == "suspend"; strings.Contains(effects, key+" v2") != resumable {
			t.Errorf("%s: got %q, want version 2 listed only if it can be resumed", change, effects)
		}

		f.mustRun("POST <generated>/rotate", signWithVersion(key, 1))
	}
}
