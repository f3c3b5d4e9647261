package kmip_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"

	adapter "cryptoserve/api/server/kmip"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/entity"
)

// obtainable reports whether a client can fetch a key, decrypt with it, and locate it by the given attributes.
func (c *client) obtainable(id string, sealed *payloads.DecryptRequestPayload, by ...kmip.Attribute) bool {
	return c.send(c.message(&payloads.GetRequestPayload{UniqueIdentifier: id}))[0].Err() == nil &&
		c.send(c.message(sealed))[0].Err() == nil && slices.Contains(c.locate(by...), id)
}

// decryption returns a request that succeeds with any AES key that may decrypt.
func decryption(id string) *payloads.DecryptRequestPayload {
	return &payloads.DecryptRequestPayload{
		UniqueIdentifier: id, Data: make([]byte, 16), IVCounterNonce: make([]byte, 16),
		CryptographicParameters: &kmip.CryptographicParameters{BlockCipherMode: kmip.BlockCipherModeCBC},
	}
}

// checkUndo requires that a change had the effect that its classification says, and that an owner can undo a lock.
func (c *client) checkUndo(what, id string, want entity.LockCause, by ...kmip.Attribute) {
	c.tb.Helper()
	if c.obtainable(id, decryption(id), by...) != (want == "") {
		c.tb.Errorf("%s: classified as %q, which does not match its effect", what, want)
	}
	d, err := c.Engine.KMIP.KMIPObject(c.tb.Context(), enginetest.UserCall("owner"), id)
	c.Check(err)
	if want == "" && len(d.Locks) == 0 {
		return
	}
	if len(d.Locks) != 1 || d.Locks[0].Cause != want {
		c.tb.Errorf("%s: the locks are %+v, want %q", what, d.Locks, want)
	}
	_, err = c.Engine.KMIP.RecoverKMIPObject(c.tb.Context(), enginetest.UserCall("owner"), id, adapter.AttributeText)
	if err != nil || !c.obtainable(id, decryption(id), by...) {
		c.tb.Errorf("%s: the key is still unobtainable after the undo: %v", what, err)
	}
}

func newOwnedClient(t *testing.T) *client {
	c := newClient(t, kmip.V1_4)
	c.AddUser(entity.User{ID: "owner", Name: "owner", Email: "owner@example.com", Roles: []entity.Role{entity.Owner}})
	return c
}

func TestInvariant17EveryModifiableAttributeIsHarmlessOrCanBeUndone(t *testing.T) {
	c := newOwnedClient(t)
	now := c.Clock.Now()
	type change struct {
		lock        entity.LockCause // empty if the change leaves the key obtainable
		first, next any
	}
	text := change{entity.LockAttributes, "a", "b"}
	changes := map[kmip.AttributeName]change{
		"Sensitive":          {entity.LockSensitive, false, true},
		"Extractable":        {entity.LockNotExtractable, true, false},
		"Process Start Date": {entity.LockProcessStart, nil, now.Add(time.Hour)},
		"Activation Date":    {"", now.Add(time.Hour), now.Add(2 * time.Hour)}, // any client can still activate the key
		"Protect Stop Date":  {"", nil, now},
		"Deactivation Date":  {"", nil, now},
		"Name":               {text.lock, named("a").AttributeValue, named("b").AttributeValue},
		"Link": {
			text.lock, kmip.Link{LinkType: kmip.LinkTypeParentLink, LinkedObjectIdentifier: "a"},
			kmip.Link{LinkType: kmip.LinkTypeParentLink, LinkedObjectIdentifier: "b"},
		},
		"Cryptographic Parameters": {
			text.lock, kmip.CryptographicParameters{BlockCipherMode: kmip.BlockCipherModeGCM},
			kmip.CryptographicParameters{BlockCipherMode: kmip.BlockCipherModeCBC},
		},
		"Application Specific Information": {
			text.lock, kmip.ApplicationSpecificInformation{ApplicationNamespace: "tape", ApplicationData: "a"},
			kmip.ApplicationSpecificInformation{ApplicationNamespace: "tape", ApplicationData: "b"},
		},
		"Alternative Name": {
			text.lock, kmip.AlternativeName{AlternativeNameValue: "a", AlternativeNameType: 1},
			kmip.AlternativeName{AlternativeNameValue: "b", AlternativeNameType: 1},
		},
		"Key Value Location": {
			text.lock, kmip.KeyValueLocation{KeyValueLocationValue: "a", KeyValueLocationType: 1},
			kmip.KeyValueLocation{KeyValueLocationValue: "b", KeyValueLocationType: 1},
		},
		"Operation Policy Name": text, "Object Group": text, "Contact Information": text, "Description": text, "Comment": text,
		kmip.AttributeNamePKCS_12FriendlyName: text, "x-custom": text,
	}
	for _, name := range append(adapter.ModifiableAttributes(), "x-custom") {
		ch, classified := changes[name]
		if !classified {
			t.Errorf("clients can change %q; add it to this test, and to directory.lockRules if that makes an object unobtainable", name)
			continue
		}
		var initial, by []kmip.Attribute
		if ch.first != nil {
			initial = []kmip.Attribute{attr(name, ch.first)}
		}
		if ch.lock == entity.LockAttributes {
			by = initial
		}
		id := c.create(initial...)
		if name != "Activation Date" {
			c.succeeds(&payloads.ActivateRequestPayload{UniqueIdentifier: id})
		}
		if ch.first == nil {
			c.succeeds(add(id, attr(name, ch.next)))
		} else {
			c.succeeds(modify(id, attr(name, ch.next)))
		}
		if name == "Activation Date" {
			c.succeeds(&payloads.ActivateRequestPayload{UniqueIdentifier: id})
		}
		c.checkUndo("change "+string(name), id, ch.lock, by...)
		if c.send(c.message(remove(id, name)))[0].Err() == nil {
			c.checkUndo("delete "+string(name), id, ch.lock, by...)
		}
	}
}

func TestInvariant17EveryKMIPWriteIsHarmlessOrCanBeUndone(t *testing.T) {
	classified := []string{
		"Create", "CreateKeyPair", "Register", "Activate", // these make no object unobtainable
		"AddAttribute", "ModifyAttribute", "DeleteAttribute", // see the test of the attributes
		"Destroy",         // has its own waiting period
		"Revoke", "ReKey", // see below
	}
	for _, name := range adapter.Writes() {
		if !slices.Contains(classified, name) {
			t.Errorf("test whether %s can make an object unobtainable, and add it to this list", name)
		}
	}
	c := newOwnedClient(t)
	old := c.create(named("disk"), attr("Activation Date", c.Clock.Now()))
	c.succeeds(rekey(old), revocation("", kmip.RevocationReasonCodeSuperseded), &payloads.DestroyRequestPayload{})
	c.checkUndo("rekey", old, entity.LockAttributes, named("disk"))
	c.has(old, link(kmip.LinkTypeReplacementObjectLink, c.rekey(rekey(old))))

	for _, code := range []kmip.RevocationReasonCode{kmip.RevocationReasonCodeSuperseded, kmip.RevocationReasonCodeKeyCompromise} {
		for id, lock := range map[string]entity.LockCause{
			c.create(): entity.LockNeverActivated, c.create(attr("Activation Date", c.Clock.Now())): "",
		} {
			c.succeeds(&payloads.RevokeRequestPayload{UniqueIdentifier: id, RevocationReason: kmip.RevocationReason{RevocationReasonCode: code}})
			c.checkUndo("revoke", id, lock)
			if slices.Contains(c.locate(attr("State", kmip.StateActive)), id) {
				t.Error("the undo reversed a revocation")
			}
		}
	}
}
