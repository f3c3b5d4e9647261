//go:build !race

package systemtest

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"cryptoserve/tools/dev/testenv"
)

// TestConsoleKMIPObjects unlocks, destroys and recovers a key whose name needs escaping, and checks the effect on its client.
func TestConsoleKMIPObjects(t *testing.T) {
	testenv.Slow(t)
	address := fmt.Sprint("127.0.0.1:", freePorts(t))
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed", "--kmip", address)
	pair, err := tls.X509KeyPair([]byte(d.file("kmip-client.pem")), []byte(d.file("kmip-client.key")))
	if err != nil {
		t.Fatal(err)
	}
	settings := d.transport().TLSClientConfig
	settings.Certificates = []tls.Certificate{pair}
	send := func(payload kmip.OperationPayload) *kmip.ResponseBatchItem {
		t.Helper()
		conn, err := tls.Dial("tcp", address, settings)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		stream, request := ttlv.NewStream(conn, 0), kmip.NewRequestMessage(kmip.V1_4, payload)
		var response kmip.ResponseMessage
		if err := stream.RoundTrip(&request, &response); err != nil {
			t.Fatal(err)
		}
		return &response.BatchItem[0]
	}
	created := send(&payloads.CreateRequestPayload{
		ObjectType: kmip.ObjectTypeSymmetricKey, TemplateAttribute: kmip.TemplateAttribute{Attribute: []kmip.Attribute{
			{AttributeName: kmip.AttributeNameCryptographicAlgorithm, AttributeValue: kmip.CryptographicAlgorithmAES},
			{AttributeName: kmip.AttributeNameCryptographicLength, AttributeValue: int32(256)},
			{AttributeName: kmip.AttributeNameName, AttributeValue: kmip.Name{
				NameValue: "<b>pool\u202e", NameType: kmip.NameTypeUninterpretedTextString,
			}},
		}},
	})
	if err := created.Err(); err != nil {
		t.Fatal(err)
	}
	id := created.ResponsePayload.(*payloads.CreateResponsePayload).UniqueIdentifier

	b := browse(t, d, d.file("owner.token"))
	object, store := "/console/kmip-objects/"+id, "/console/kmip-objects?store=kmip"
	if err := send(&payloads.ModifyAttributeRequestPayload{
		UniqueIdentifier: id, Attribute: kmip.Attribute{AttributeName: kmip.AttributeNameSensitive, AttributeValue: true},
	}).Err(); err != nil {
		t.Fatal(err)
	}
	for page, want := range map[string]string{
		"/console/search?q=POOL": object,
		object:                   "An owner can undo", store: "locks: sensitive", "/console/do/unlock-kmip-object/" + id: "can export the key material",
	} {
		if _, text := b.open(page, nil); !strings.Contains(text, want) {
			t.Errorf("%s does not show the lock: %s", page, text)
		}
	}
	for _, step := range []struct {
		page, operation, confirm string
		readable                 bool
	}{
		{object, "unlock-kmip-object/" + id, "", true},
		{object, "destroy-kmip-object/" + id, id, false},
		{object, "recover-kmip-object/" + id, "", true},
		{store, "destroy-kmip-objects/kmip", "kmip", false},
	} {
		link := "/console/do/" + step.operation
		_, text := b.open(step.page, nil)
		if !strings.Contains(text, link) || !strings.Contains(text, "&lt;b&gt;pool") || strings.Contains(text, "\u202e") {
			t.Fatalf("%s lacks %s or does not sanitize the name: %s", step.page, link, text)
		}
		form := b.plan(link)
		if step.confirm != "" {
			form = url.Values{"plan": form["plan"], "confirm": {step.confirm}, "reason": {"retired"}, "force": {"on"}}
		}
		if resp, text := b.open(link, form); resp.StatusCode != http.StatusSeeOther {
			t.Fatalf("%s: got status %s, want 303: %s", link, resp.Status, text)
		}
		if err := send(&payloads.GetRequestPayload{UniqueIdentifier: id}).Err(); (err == nil) != step.readable {
			t.Errorf("Get after %s: %v", link, err)
		}
	}
	if _, text := b.open(store+"&state=active", nil); strings.Contains(text, id) || strings.Contains(text, "destroy-kmip-objects") {
		t.Errorf("the filtered list has the destroyed key, or offers to destroy more than it lists: %s", text)
	}
}
