package kmip_test

import (
	"math/big"
	"slices"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	adapter "cryptoserve/api/server/kmip"
	"cryptoserve/engine/record/entity"
)

func indexed(a kmip.Attribute, index int32) kmip.Attribute {
	a.AttributeIndex = &index
	return a
}

func add(id string, a kmip.Attribute) *payloads.AddAttributeRequestPayload {
	return &payloads.AddAttributeRequestPayload{UniqueIdentifier: id, Attribute: a}
}

func modify(id string, a kmip.Attribute) *payloads.ModifyAttributeRequestPayload {
	return &payloads.ModifyAttributeRequestPayload{UniqueIdentifier: id, Attribute: a}
}

func remove(id string, name kmip.AttributeName) *payloads.DeleteAttributeRequestPayload {
	return &payloads.DeleteAttributeRequestPayload{UniqueIdentifier: id, AttributeName: name}
}

func template(attributes ...kmip.Attribute) kmip.Object {
	return &kmip.Template{Attribute: attributes} //nolint:staticcheck // deprecated in KMIP 1.3
}

func TestIndexesAreStable(t *testing.T) {
	c := newClient(t, kmip.V1_1)
	for _, instance := range []func(string) kmip.Attribute{
		named,
		func(s string) kmip.Attribute { return attr("Object Group", s) },
		func(s string) kmip.Attribute { return attr("x-tag", s) },
		func(s string) kmip.Attribute {
			return attr("Link", kmip.Link{LinkType: kmip.LinkTypeDerivedKeyLink, LinkedObjectIdentifier: s})
		},
	} {
		id, name := c.create(instance("a"), instance("b")), instance("").AttributeName
		c.succeeds(remove(id, name), add(id, instance("c")), modify(id, indexed(instance("d"), 1)))
		c.has(id, indexed(instance("d"), 1), indexed(instance("c"), 2))
		c.fails(modify(id, instance("e")), kmip.ResultReasonItemNotFound, "index 0")
		c.fails(remove(id, name), kmip.ResultReasonItemNotFound, "index 0")
		if found := c.locate(instance("d"), instance("c")); !slices.Equal(found, []string{id}) || len(c.locate(instance("b"))) != 0 {
			t.Errorf("%s: located %v", name, found)
		}
	}
}

func TestAttributeRules(t *testing.T) {
	c := newClient(t, kmip.V1_2)
	id := c.create(attr("Contact Information", "ann"))
	c.create(named("taken"))
	c.fails(createAES(named("taken")), kmip.ResultReasonInvalidField, "name")
	c.fails(createAES(attr("State", kmip.StateActive)), kmip.ResultReasonInvalidField, "set by the server")
	c.fails(createAES(attr("Cryptographic Length", int32(128))), kmip.ResultReasonIndexOutofBounds, "only one value")
	c.fails(createAES(attr("Usage Limits", kmip.UsageLimits{UsageLimitsTotal: 1})), kmip.ResultReasonInvalidField, "not supported")
	c.fails(createAES(attr("Activation Date", time.Unix(1<<60, 0))), kmip.ResultReasonInvalidField, "9999")
	c.fails(add(id, named("taken")), kmip.ResultReasonIllegalOperation, "name")
	c.fails(add(id, attr("Contact Information", "bob")), kmip.ResultReasonIllegalOperation, "ModifyAttribute")
	c.fails(add(id, attr("Comment", "x")), kmip.ResultReasonInvalidField, "KMIP 1.2")
	c.fails(add(id, attr("y-server", "x")), kmip.ResultReasonInvalidField, `"x-"`)
	c.fails(add(id, indexed(attr("x-a", "x"), 1)), kmip.ResultReasonInvalidField, "Attribute Index")
	c.fails(modify(id, attr("x-a", "x")), kmip.ResultReasonInvalidField, "AddAttribute")
	c.fails(modify(id, attr("State", kmip.StateActive)), kmip.ResultReasonPermissionDenied, "set by the server")
	c.fails(modify(id, attr("Cryptographic Length", int32(128))), kmip.ResultReasonPermissionDenied, "when the object is created")
	c.fails(remove(id, "Activation Date"), kmip.ResultReasonPermissionDenied, "cannot be deleted")

	c.succeeds(add(id, attr("Activation Date", c.Clock.Now().Add(time.Hour))))
	c.has(id, attr("State", kmip.StatePreActive))
	c.Clock.Advance(time.Hour)
	c.has(id, attr("State", kmip.StateActive))

	policy := attr("Operation Policy Name", "default")
	c.succeeds(add(id, policy), add(id, policy))
	c.fails(add(id, attr("Operation Policy Name", "other")), kmip.ResultReasonIllegalOperation, "ModifyAttribute")

	c.register(password("one"), named("Secret Data"))
	c.register(password("two"), named("Secret Data"))
}

func TestCustomAttributeTypes(t *testing.T) {
	c := newClient(t, kmip.V1_0)
	for text, value := range map[string]any{
		"-1": int32(-1), "1099511627776": int64(1 << 40), "-300": big.NewInt(-300), "7": ttlv.Enum(7), "false": false, "": "",
		"a\uFFFDb": "a\nb", "2 bytes": []byte{0, 1}, "1970-01-01T00:00:06Z": time.Unix(6, 0), "1m0s": time.Minute,
		"{0x540001: x}": ttlv.Struct{{Tag: 0x540001, Value: "x"}},
	} {
		wire := ttlv.Value{Tag: kmip.TagAttributeValue, Value: value}
		id := c.create(attr("x-a", wire))
		c.has(id, attr("x-a", wire))
		if found := c.locate(attr("x-a", wire)); !slices.Equal(found, []string{id}) {
			t.Errorf("%T: located %v", value, found)
		}
		stored := entity.ObjectAttribute{Value: ttlv.MarshalTTLV(wire)}
		if got := adapter.AttributeText(stored); got != text || !slices.Equal(stored.Value, ttlv.MarshalTTLV(wire)) {
			t.Errorf("%T is displayed as %q instead of %q, or was modified", value, got, text)
		}
	}
}

// TestAttributesByVersion relies on client.send to check the tags.
func TestAttributesByVersion(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	id := c.create(attr("Comment", "x"), attr("Cryptographic Parameters", kmip.CryptographicParameters{
		BlockCipherMode: kmip.BlockCipherModeGCM, RandomIV: new(true),
	}))
	firstNames := []kmip.AttributeName{"Digest", "Fresh", "Original Creation Date", "Random Number Generator", "Comment"}
	for minor := range int32(len(firstNames)) {
		c.version.ProtocolVersionMinor = minor
		listed := do[payloads.GetAttributeListResponsePayload](c, &payloads.GetAttributeListRequestPayload{UniqueIdentifier: id})
		for since, name := range firstNames {
			want := since <= int(minor)
			if slices.Contains(listed.AttributeName, name) != want || (len(c.attributes(id, name)) == 1) != want {
				t.Errorf("KMIP %s: %q is present: %v", c.version, name, !want)
			}
		}
		for _, a := range c.attributes(id) {
			failsPyKMIP := a.AttributeName == "Original Creation Date" || a.AttributeName == "Digest" && minor == 0
			if failsPyKMIP || !slices.Contains(listed.AttributeName, a.AttributeName) {
				t.Errorf("KMIP %s: GetAttributes without names returned %q", c.version, a.AttributeName)
			}
		}
		functions := []kmip.QueryFunction{kmip.QueryFunctionOperations, kmip.QueryFunctionRNGs, kmip.QueryFunctionCapabilities}
		operations := do[payloads.QueryResponsePayload](c, &payloads.QueryRequestPayload{QueryFunction: functions}).Operations
		if slices.Contains(operations, kmip.OperationEncrypt) != (minor >= 2) {
			t.Errorf("KMIP %s: Query lists %v", c.version, operations)
		}
	}
}

func TestTemplates(t *testing.T) {
	c := newClient(t, kmip.V1_0)
	c.register(template(aesAttributes(named("base"), attr("Contact Information", "ann"), attr("Object Group", "a")).Attribute...))
	request := &payloads.CreateRequestPayload{
		ObjectType: kmip.ObjectTypeSymmetricKey, TemplateAttribute: *with(attr("Contact Information", "bob"), attr("Object Group", "b")),
	}
	request.TemplateAttribute.Name = []kmip.Name{{NameValue: "base", NameType: 1}} //nolint:staticcheck // deprecated in KMIP 1.3
	c.has(do[payloads.CreateResponsePayload](c, request).UniqueIdentifier, attr("Cryptographic Length", int32(256)),
		attr("Contact Information", "bob"), attr("Object Group", "a"), indexed(attr("Object Group", "b"), 1))
	addClient(t, c.Node, "other", kmip.V1_0).fails(request, kmip.ResultReasonItemNotFound, `template named "base"`)
}

func TestLocate(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	start := c.Clock.Now()
	info := func(data string) kmip.Attribute {
		return attr("Application Specific Information", kmip.ApplicationSpecificInformation{ApplicationNamespace: "tape", ApplicationData: data})
	}
	first := c.create(info("1"))
	c.Clock.Advance(time.Minute)
	second := c.create(info("2"), attr("Activation Date", start))
	c.Clock.Advance(time.Minute)
	third := c.register(password("x"), attr("Cryptographic Usage Mask", kmip.CryptographicUsageEncrypt))
	c.get(third, 0)
	by := func(attributes ...kmip.Attribute) payloads.LocateRequestPayload {
		return payloads.LocateRequestPayload{Attribute: attributes}
	}
	for name, tt := range map[string]struct {
		request payloads.LocateRequestPayload
		want    []string
	}{
		"all":       {by(), []string{third, second, first}},
		"state":     {by(attr("State", kmip.StateActive)), []string{second}},
		"mask":      {by(attr("Cryptographic Usage Mask", kmip.CryptographicUsageDecrypt)), []string{second, first}},
		"date":      {by(attr("Initial Date", start)), []string{first}},
		"range":     {by(attr("Initial Date", start.Add(time.Second)), attr("Initial Date", c.Clock.Now())), []string{third, second}},
		"structure": {by(info("1")), []string{first}},
		"partial":   {by(info("")), []string{second, first}},
		"digest":    {by(c.attributes(second, "Digest")...), []string{second}},
		"ID":        {by(attr("Unique Identifier", second)), []string{second}},
		"no name":   {by(named("")), nil},
		"page":      {payloads.LocateRequestPayload{OffsetItems: 1, MaximumItems: 1}, []string{second}},
		"fresh":     {payloads.LocateRequestPayload{ObjectGroupMember: kmip.ObjectGroupMemberFresh}, []string{second, first}},
		"archived":  {payloads.LocateRequestPayload{StorageStatusMask: kmip.StorageStatusArchivalStorage}, nil},
	} {
		got := do[payloads.LocateResponsePayload](c, &tt.request)
		if !slices.Equal(got.UniqueIdentifier, tt.want) || name == "page" && (got.LocatedItems == nil || *got.LocatedItems != 3) {
			t.Errorf("%s: got %+v, want %v", name, got, tt.want)
		}
	}
	c.fails(&payloads.LocateRequestPayload{OffsetItems: -1}, kmip.ResultReasonInvalidField, "negative")
}

func wrapped(tb testing.TB, attributes ...kmip.Attribute) ttlv.Value {
	return tree(tb, ttlv.MarshalTTLV(with(attributes...)))
}

func TestLocateInTemplateAttribute(t *testing.T) {
	c := newClient(t, kmip.V1_0)
	a, b := c.create(named("a")), c.create(named("b"))
	one, bare := ttlv.Value{Tag: kmip.TagMaximumItems, Value: int32(1)}, tree(t, ttlv.MarshalTTLV(new(named("b"))))
	for name, tt := range map[string]struct {
		fields ttlv.Struct
		want   []string
	}{
		"FortiGate":  {ttlv.Struct{one, wrapped(t, attr("Object Type", kmip.ObjectTypeSymmetricKey), named("a"))}, []string{a}},
		"empty":      {ttlv.Struct{wrapped(t), bare}, []string{b}},
		"both apply": {ttlv.Struct{bare, wrapped(t, named("a"))}, nil},
	} {
		got := do[payloads.LocateResponsePayload](c, kmip.NewUnknownPayload(kmip.OperationLocate, tt.fields...))
		if !slices.Equal(got.UniqueIdentifier, tt.want) {
			t.Errorf("%s: got %v, want %v", name, got.UniqueIdentifier, tt.want)
		}
	}
	// Ignoring a part of the filter would return the wrong key.
	for _, field := range []ttlv.Value{structure(kmip.TagName, ttlv.Value{Tag: kmip.TagNameValue, Value: "a"}), wrapped(t, named("a"))} {
		request := kmip.NewUnknownPayload(kmip.OperationLocate, structure(kmip.TagTemplateAttribute, field))
		c.fails(request, kmip.ResultReasonInvalidMessage, "malformed")
	}
}
