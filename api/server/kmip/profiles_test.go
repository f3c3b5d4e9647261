package kmip_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"
)

// requirements maps each item that a KMIP 1.4 server profile lists to a function that exercises it.
type requirements map[string]func(*client)

// TestProfiles covers the profiles that the manual names. Package transport tests authentication and HTTPS.
func TestProfiles(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	for profile, list := range map[string]requirements{
		"Baseline objects": baselineObjects, "Baseline attributes": baselineAttributes, "Baseline operations": baselineOperations,
		"Baseline messages": baselineMessages, "Baseline gaps": baselineGaps, "SKLC and SKFF": symmetricKeys, "SASED": storageArray,
	} {
		for name, exercise := range list {
			t.Run(profile+"/"+name, func(t *testing.T) {
				c.tb = t
				exercise(c)
			})
		}
	}
}

func (c *client) require(holds bool, got any, want string) {
	if c.tb.Helper(); !holds {
		c.tb.Errorf("got %+v, want %s", got, want)
	}
}

func (c *client) query(functions ...kmip.QueryFunction) *payloads.QueryResponsePayload {
	return do[payloads.QueryResponsePayload](c, &payloads.QueryRequestPayload{QueryFunction: functions})
}

// exposes checks that an attribute can be read, is listed, and locates its object.
func (c *client) exposes(id string, a kmip.Attribute) {
	c.tb.Helper()
	c.has(id, a)
	names := do[payloads.GetAttributeListResponsePayload](c, &payloads.GetAttributeListRequestPayload{UniqueIdentifier: id}).AttributeName
	c.require(slices.Contains(names, a.AttributeName), names, "the attribute name listed")
	found := c.locate(a)
	c.require(slices.Contains(found, id), found, "the object ID listed")
}

func setByClient(list ...kmip.Attribute) func(*client) {
	return func(c *client) {
		for _, a := range list {
			c.exposes(c.create(a), a)
		}
	}
}

var futureDate = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)

var baselineObjects = requirements{
	"Attribute and Template-Attribute": func(c *client) {
		c.has(c.create(attr("x-a", "a"), attr("x-a", "b")), attr("x-a", "a"), indexed(attr("x-a", "b"), 1))
	},
	"Credential": acceptsHeader(func(h *kmip.RequestHeader) {
		h.Authentication = &kmip.Authentication{Credential: kmip.Credential{
			CredentialType: 1, CredentialValue: kmip.CredentialValue{UserPassword: &kmip.CredentialValueUserPassword{Username: "a"}},
		}}
	}),
	"Key Block and Key Value": generates(kmip.CryptographicAlgorithmAES, 256, 32),
	"Extension, Validation and Profile Information are empty": func(c *client) {
		got := c.query(kmip.QueryFunctionExtensionList, kmip.QueryFunctionExtensionMap, kmip.QueryFunctionValidations, kmip.QueryFunctionProfiles)
		c.require(len(got.ExtensionInformation)+len(got.ValidationInformation)+len(got.ProfileInformation) == 0, got,
			"no extension, validation or profile information")
	},
	"Capability Information": func(c *client) {
		got := c.query(kmip.QueryFunctionCapabilities).CapabilityInformation
		c.require(len(got) == 1 && *got[0].BatchContinueCapability && !*got[0].BatchUndoCapability, got,
			"one capability: batch continue without undo")
	},
}

var baselineAttributes = requirements{
	"of the key": setByClient(aesAttributes(
		attr("Cryptographic Parameters", kmip.CryptographicParameters{BlockCipherMode: kmip.BlockCipherModeGCM}),
		attr("Sensitive", true), attr("Extractable", false),
	).Attribute...),
	"dates": setByClient(attr("Activation Date", futureDate), attr("Deactivation Date", futureDate)),
	"labels": setByClient(
		named("baseline"), attr("Object Group", "a"), attr("Description", "a"), attr("Comment", "a"), link(kmip.LinkTypeParentLink, "a"),
		attr("Alternative Name", kmip.AlternativeName{AlternativeNameValue: "a", AlternativeNameType: 1}),
		attr("Key Value Location", kmip.KeyValueLocation{KeyValueLocationValue: "a", KeyValueLocationType: 1}),
	),
	"set by the server": func(c *client) {
		id, created := c.create(), c.Clock.Now()
		c.exposes(id, attr("Fresh", true))
		digest := sha256.Sum256(must(c.get(id, 0).SymmetricKey()))
		c.Clock.Advance(time.Hour)
		revoke := revocation(id, kmip.RevocationReasonCodeKeyCompromise)
		c.succeeds(revoke)
		for name, value := range map[kmip.AttributeName]any{
			"Unique Identifier": id, "Object Type": kmip.ObjectTypeSymmetricKey, "State": kmip.StateCompromised, "Fresh": false,
			"Initial Date": created, "Original Creation Date": created, "Compromise Occurrence Date": created,
			"Compromise Date": c.Clock.Now(), "Last Change Date": c.Clock.Now(), "Revocation Reason": revoke.RevocationReason,
			"Always Sensitive": false, "Never Extractable": false,
			"Random Number Generator": kmip.RNGParameters{RNGAlgorithm: kmip.RNGAlgorithmUnspecified},
			"Digest": kmip.Digest{
				HashingAlgorithm: kmip.HashingAlgorithmSHA_256, DigestValue: digest[:], KeyFormatType: kmip.KeyFormatTypeRaw,
			},
		} {
			c.exposes(id, attr(name, value))
		}
	},
}

// results runs a request on a new key through the ID placeholder, and checks its attributes afterward.
func results(request kmip.OperationPayload, want ...kmip.Attribute) func(*client) {
	return func(c *client) {
		listed := c.query(kmip.QueryFunctionOperations).Operations
		c.require(slices.Contains(listed, request.Operation()), listed, "the operation listed")
		created := c.succeeds(createAES(attr("x-a", "a"), attr("x-a", "b")), request)[0]
		c.has(created.ResponsePayload.(*payloads.CreateResponsePayload).UniqueIdentifier, want...)
	}
}

var stillFresh = attr("Fresh", true)

// The rows for the attributes check what the reading operations return.
var baselineOperations = requirements{
	"Locate":           results(&payloads.LocateRequestPayload{}, stillFresh),
	"Check":            results(check(""), stillFresh),
	"Get":              results(&payloads.GetRequestPayload{}, attr("Fresh", false)),
	"GetAttributes":    results(&payloads.GetAttributesRequestPayload{}, stillFresh),
	"GetAttributeList": results(&payloads.GetAttributeListRequestPayload{}, stillFresh),
	"AddAttribute":     results(add("", attr("Comment", "a")), attr("Comment", "a")),
	"ModifyAttribute":  results(modify("", attr("x-a", "c")), attr("x-a", "c"), indexed(attr("x-a", "b"), 1)),
	"DeleteAttribute":  results(remove("", "x-a"), indexed(attr("x-a", "b"), 1)),
	"Activate":         results(&payloads.ActivateRequestPayload{}, attr("State", kmip.StateActive)),
	"Revoke":           results(revocation("", kmip.RevocationReasonCodeKeyCompromise), attr("State", kmip.StateCompromised)),
	"Destroy":          results(&payloads.DestroyRequestPayload{}, attr("State", kmip.StateDestroyed)),
	"Query":            results(&payloads.QueryRequestPayload{}, stillFresh),
	"DiscoverVersions": func(c *client) {
		got := do[payloads.DiscoverVersionsResponsePayload](c, &payloads.DiscoverVersionsRequestPayload{}).ProtocolVersion
		c.require(len(got) == 5 && got[0] == kmip.V1_4, got, "5 versions, starting with 1.4")
	},
}

// batchEndsWith sends a batch whose second item fails, and checks the echoed fields and the reason of the third.
func batchEndsWith(reason kmip.ResultReason, edit func(*kmip.RequestMessage)) func(*client) {
	return func(c *client) {
		m := c.message(createAES(), &payloads.GetRequestPayload{UniqueIdentifier: "missing"}, createAES())
		m.Header.BatchErrorContinuationOption = kmip.BatchErrorContinuationOptionContinue
		edit(m)
		got := decodeResponse(c.tb, c.serve(ttlv.MarshalTTLV(m)))
		c.require(got.Header.ProtocolVersion == m.Header.ProtocolVersion && got.Header.TimeStamp.Unix() == c.Clock.Now().Unix() &&
			got.Header.ClientCorrelationValue == m.Header.ClientCorrelationValue && got.Header.BatchCount == 3, got.Header,
			"a response header that matches the request and the clock")
		for i, it := range got.BatchItem {
			c.require(it.Operation == m.BatchItem[i].Operation && bytes.Equal(it.UniqueBatchItemID, m.BatchItem[i].UniqueBatchItemID), it,
				"the request item's operation and ID")
		}
		c.require(got.BatchItem[1].ResultStatus == kmip.ResultStatusOperationFailed && got.BatchItem[2].ResultReason == reason, got,
			"item 1 failed and the reason of this case on item 2")
	}
}

func acceptsHeader(edit func(*kmip.RequestHeader)) func(*client) {
	return batchEndsWith(0, func(m *kmip.RequestMessage) { edit(&m.Header) })
}

// Every row also checks the operation, the batch fields, the result status and the result reason.
var baselineMessages = requirements{
	"Protocol Version":              acceptsHeader(func(h *kmip.RequestHeader) { h.ProtocolVersion = kmip.V1_1 }),
	"Time Stamp":                    acceptsHeader(func(h *kmip.RequestHeader) { h.TimeStamp = &futureDate }),
	"Asynchronous Indicator":        acceptsHeader(func(h *kmip.RequestHeader) { h.AsynchronousIndicator = new(true) }),
	"Batch Order Option":            acceptsHeader(func(h *kmip.RequestHeader) { h.BatchOrderOption = new(true) }),
	"Attestation Capable Indicator": acceptsHeader(func(h *kmip.RequestHeader) { h.AttestationCapableIndicator = new(true) }),
	"Client Correlation Value":      acceptsHeader(func(h *kmip.RequestHeader) { h.ClientCorrelationValue = "a" }),
	"Server Correlation Value":      acceptsHeader(func(h *kmip.RequestHeader) { h.ServerCorrelationValue = "a" }),
	"Maximum Response Size": batchEndsWith(kmip.ResultReasonResponseTooLarge, func(m *kmip.RequestMessage) {
		m.Header.MaximumResponseSize = 256
	}),
	"Batch Error Continuation Option": batchEndsWith(kmip.ResultReasonOperationCanceledByRequester, func(m *kmip.RequestMessage) {
		m.Header.BatchErrorContinuationOption = kmip.BatchErrorContinuationOptionStop
	}),
	"Message Extension": batchEndsWith(0, func(m *kmip.RequestMessage) {
		m.BatchItem[2].MessageExtension = &kmip.MessageExtension{VendorIdentification: "v"}
	}),
}

// baselineGaps pins the exceptions that the manual lists.
var baselineGaps = requirements{
	"no object has Key Value Present": func(c *client) {
		empty := password("")
		empty.KeyBlock.KeyValue = nil
		c.fails(registration(empty), kmip.ResultReasonInvalidField, "without key material")
		found := c.locate(attr("Key Value Present", false))
		c.require(len(found) == 0, found, "no objects")
	},
	"GetAttributes returns Link only by name": func(c *client) {
		all := c.attributes(c.create(link(kmip.LinkTypeParentLink, "a")))
		c.require(!slices.ContainsFunc(all, func(a kmip.Attribute) bool { return a.AttributeName == "Link" }), all,
			"no Link attribute")
	},
	"a batch cannot be undone": batchEndsWith(kmip.ResultReasonFeatureNotSupported, func(m *kmip.RequestMessage) {
		m.Header.BatchErrorContinuationOption = kmip.BatchErrorContinuationOptionUndo
	}),
}

// generates creates a key, and then gets and registers it in both formats.
func generates(algorithm kmip.CryptographicAlgorithm, bits int32, size int) func(*client) {
	return func(c *client) {
		id := do[payloads.CreateResponsePayload](c, &payloads.CreateRequestPayload{
			ObjectType:        kmip.ObjectTypeSymmetricKey,
			TemplateAttribute: *with(attr("Cryptographic Algorithm", algorithm), attr("Cryptographic Length", bits)),
		}).UniqueIdentifier
		material := must(c.get(id, 0).SymmetricKey())
		for _, format := range []kmip.KeyFormatType{kmip.KeyFormatTypeRaw, kmip.KeyFormatTypeTransparentSymmetricKey} {
			key := c.get(id, format).Object.(*kmip.SymmetricKey)
			if b := key.KeyBlock; b.KeyFormatType != format || b.CryptographicAlgorithm != algorithm || b.CryptographicLength != bits ||
				len(material) != size || !bytes.Equal(must(c.get(c.register(key), 0).SymmetricKey()), material) {
				c.tb.Errorf("the key is wrong in the format %s", ttlv.EnumStr(format))
			}
		}
	}
}

var symmetricKeys = requirements{
	"AES-128": generates(kmip.CryptographicAlgorithmAES, 128, 16),
	"AES-192": generates(kmip.CryptographicAlgorithmAES, 192, 24),
	"AES-256": generates(kmip.CryptographicAlgorithmAES, 256, 32),
	"3DES":    generates(kmip.CryptographicAlgorithm3DES, 168, 24),
	"dates":   setByClient(attr("Process Start Date", futureDate), attr("Protect Stop Date", futureDate)),
}

var storageArray = requirements{
	"Template":             registers(template(attr("Object Group", "array"))),
	"Secret Data password": registers(password("drive")),
	"20 custom attributes and a name of 128 characters": func(c *client) {
		list := []kmip.Attribute{named(strings.Repeat("n", 128)), attr("Object Group", "array")}
		for i := range 20 {
			list = append(list, attr(kmip.AttributeName(fmt.Sprintf("x-%0126d", i)), strings.Repeat("v", 128)))
		}
		id := c.register(password("drive"), list...)
		for _, a := range list {
			c.exposes(id, a)
		}
	},
}

func registers(object kmip.Object) func(*client) {
	return func(c *client) {
		got, listed := c.get(c.register(object), 0), c.query(kmip.QueryFunctionObjects).ObjectType
		c.require(slices.Contains(listed, object.ObjectType()), listed, "the object type listed")
		c.require(bytes.Equal(ttlv.MarshalTTLV(got.Object), ttlv.MarshalTTLV(object)), got.ObjectType,
			"the object unchanged")
	}
}
