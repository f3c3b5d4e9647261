package kmip_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
)

func rekey(id string, attributes ...kmip.Attribute) *payloads.RekeyRequestPayload {
	return &payloads.RekeyRequestPayload{UniqueIdentifier: id, TemplateAttribute: with(attributes...)}
}

func (c *client) rekey(request *payloads.RekeyRequestPayload) string {
	c.tb.Helper()
	return do[payloads.RekeyResponsePayload](c, request).UniqueIdentifier
}

func revocation(id string, code kmip.RevocationReasonCode) *payloads.RevokeRequestPayload {
	return &payloads.RevokeRequestPayload{UniqueIdentifier: id, RevocationReason: kmip.RevocationReason{RevocationReasonCode: code}}
}

func link(t kmip.LinkType, id string) kmip.Attribute {
	return attr("Link", kmip.Link{LinkType: t, LinkedObjectIdentifier: id})
}

func TestRekey(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	inherited := []kmip.Attribute{named("disk"), attr("x-a", "a"), attr("Activation Date", c.Clock.Now())}
	old := c.create(inherited...)
	material := must(c.get(old, 0).SymmetricKey())
	c.succeeds(revocation(old, kmip.RevocationReasonCodeKeyCompromise))
	c.Clock.Advance(time.Minute)

	located := &payloads.LocateRequestPayload{Attribute: inherited[:1]}
	got := c.succeeds(located, rekey("", named("disk")), &payloads.GetRequestPayload{})[2].ResponsePayload.(*payloads.GetResponsePayload)
	id, key := got.UniqueIdentifier, must(got.SymmetricKey())
	if len(key) != len(material) || bytes.Equal(key, material) || !bytes.Equal(must(c.get(old, 0).SymmetricKey()), material) {
		t.Error("the replacement is not a new key of the same length, or the old key changed")
	}
	c.has(id, inherited...)
	c.has(id, link(kmip.LinkTypeReplacedObjectLink, old), attr("State", kmip.StateActive), attr("Initial Date", c.Clock.Now()))
	c.has(old, link(kmip.LinkTypeReplacementObjectLink, id), attr("State", kmip.StateCompromised))
	if left := append(c.attributes(old, "Name"), c.attributes(id, "Compromise Date", "Revocation Reason")...); len(left) > 0 {
		t.Errorf("unexpected attributes: %v", left)
	}
	changed := []kmip.Attribute{attr("Cryptographic Length", int32(128)), attr("Sensitive", true)}
	third := c.rekey(rekey(id, changed...))
	c.has(c.rekey(rekey(third)), append(changed, named("disk"), link(kmip.LinkTypeReplacedObjectLink, third))...)
	c.fails(rekey(old), kmip.ResultReasonPermissionDenied, "already replaced by "+id)
}

func TestRekeyOffset(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	dates := func(from time.Time) []kmip.Attribute {
		return []kmip.Attribute{
			attr("Activation Date", from), attr("Process Start Date", from.Add(time.Minute)),
			attr("Protect Stop Date", from.Add(2*time.Minute)), attr("Deactivation Date", from.Add(3*time.Minute)),
		}
	}
	now := c.Clock.Now()
	expired := dates(now.Add(-time.Hour))
	c.has(c.rekey(rekey(c.create(expired...))), append(expired, attr("State", kmip.StateDeactivated))...)
	for offset, state := range map[time.Duration]kmip.State{0: kmip.StateActive, time.Hour: kmip.StatePreActive} {
		id := c.rekey(&payloads.RekeyRequestPayload{UniqueIdentifier: c.create(expired...), Offset: &offset})
		c.has(id, append(dates(now.Add(offset)), attr("State", state))...)
		id = c.rekey(&payloads.RekeyRequestPayload{UniqueIdentifier: c.create(expired[2]), Offset: &offset})
		c.has(id, attr("Activation Date", now.Add(offset)), expired[2], attr("State", state))
	}
}

func TestRejectedRekeyChangesNothing(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	id, secret, destroyed := c.create(named("disk")), c.register(password("x"), named("taken")), c.create()
	c.succeeds(&payloads.DestroyRequestPayload{UniqueIdentifier: destroyed})
	ambiguous := rekey(id, attr("Deactivation Date", c.Clock.Now()))
	ambiguous.Offset = new(time.Hour)
	c.fails(ambiguous, kmip.ResultReasonInvalidMessage, "Offset")
	c.fails(rekey(id, named("taken")), kmip.ResultReasonInvalidField, "has this name")
	c.fails(rekey(id, attr("Cryptographic Length", int32(100))), kmip.ResultReasonInvalidField, "128, 192 or 256")
	c.fails(rekey(id, attr("State", kmip.StateActive)), kmip.ResultReasonInvalidField, "set by the server")
	c.fails(rekey(secret), kmip.ResultReasonPermissionDenied, "only a symmetric key")
	c.fails(rekey(destroyed), kmip.ResultReasonItemNotFound, "destroyed")
	if len(c.locate()) != 2 || !slices.Equal(c.locate(named("disk")), []string{id}) || len(c.attributes(id, "Link")) > 0 {
		t.Error("a rejected ReKey changed the store")
	}
}
