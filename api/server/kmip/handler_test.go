package kmip_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	adapter "cryptoserve/api/server/kmip"
	"cryptoserve/engine/fault"
)

func TestRejectedMessages(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	for text, tt := range map[string]struct {
		edit   func(*kmip.RequestMessage)
		reason kmip.ResultReason
	}{
		"KMIP 2.0 is not supported": {func(m *kmip.RequestMessage) {
			m.Header.ProtocolVersion = kmip.V2_0
			m.BatchItem[0].RequestPayload = kmip.NewUnknownPayload(kmip.OperationCreate, structure(0x420125))
		}, kmip.ResultReasonInvalidMessage},
		"Batch Count is 3": {func(m *kmip.RequestMessage) { m.Header.BatchCount = 3 }, kmip.ResultReasonInvalidMessage},
		"at most 256": {func(m *kmip.RequestMessage) {
			m.BatchItem, m.Header.BatchCount = slices.Repeat(m.BatchItem, 129), 258
		}, kmip.ResultReasonInvalidMessage},
		"longer than 256": {func(m *kmip.RequestMessage) {
			m.Header.ClientCorrelationValue = strings.Repeat("x", 257)
		}, kmip.ResultReasonInvalidMessage},
		"Undo": {func(m *kmip.RequestMessage) {
			m.Header.BatchErrorContinuationOption = kmip.BatchErrorContinuationOptionUndo
		}, kmip.ResultReasonFeatureNotSupported},
	} {
		m := c.message(createAES(), &payloads.ActivateRequestPayload{})
		tt.edit(m)
		response := decodeResponse(t, c.serve(ttlv.MarshalTTLV(m)))
		if response.Header.ProtocolVersion != m.Header.ProtocolVersion || len(response.BatchItem) != min(len(m.BatchItem), 256) {
			t.Errorf("%s: the header is %+v", text, response.Header)
		}
		for i, result := range response.BatchItem {
			checkFailure(t, result, m.BatchItem[i].Operation, tt.reason, text)
			if !bytes.Equal(result.UniqueBatchItemID, m.BatchItem[i].UniqueBatchItemID) {
				t.Errorf("%s: item %d has the ID %x", text, i, result.UniqueBatchItemID)
			}
		}
	}
	if len(c.ran) != 5 || len(c.locate()) != 0 {
		t.Errorf("the runner saw %q, or an object was created", c.ran)
	}
}

func TestRejectedItems(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	id := ttlv.Value{Tag: kmip.TagUniqueIdentifier, Value: c.create()}
	wrapping := structure(kmip.TagKeyWrappingSpecification, ttlv.Value{Tag: kmip.TagWrappingMethod, Value: ttlv.Enum(1)})
	c.fails(&payloads.ArchiveRequestPayload{}, kmip.ResultReasonOperationNotSupported, "Archive")
	c.fails(kmip.NewUnknownPayload(kmip.OperationMAC, id), kmip.ResultReasonOperationNotSupported, "MAC")
	c.fails(kmip.NewUnknownPayload(0x80000001), kmip.ResultReasonOperationNotSupported, "0x80000001")
	c.fails(kmip.NewUnknownPayload(kmip.OperationCreate), kmip.ResultReasonInvalidMessage, "malformed")
	c.fails(kmip.NewUnknownPayload(kmip.OperationGet, id, wrapping), kmip.ResultReasonFeatureNotSupported, "wrapping")
	// The library alone would stop at the unexpected field, and the key would be returned unwrapped.
	c.fails(kmip.NewUnknownPayload(kmip.OperationGet, id, id, wrapping), kmip.ResultReasonInvalidMessage, "UniqueIdentifier")
	c.fails(createAES(attr("Größe", "x")), kmip.ResultReasonInvalidField, `"Gr??e"`)

	for objectType := range ttlv.Enum(11) { // the object is missing or has another type
		fields := []ttlv.Value{{Tag: kmip.TagObjectType, Value: objectType}, structure(kmip.TagTemplateAttribute), id}
		c.fails(kmip.NewUnknownPayload(kmip.OperationRegister, fields[:2]...), kmip.ResultReasonInvalidMessage, "malformed")
		c.fails(kmip.NewUnknownPayload(kmip.OperationRegister, fields...), kmip.ResultReasonInvalidMessage, "malformed")
	}

	wrapped := password("secret")
	wrapped.KeyBlock.KeyWrappingData = &kmip.KeyWrappingData{WrappingMethod: kmip.WrappingMethodEncrypt}
	c.fails(registration(wrapped), kmip.ResultReasonFeatureNotSupported, "wrapping")

	m := c.message(&payloads.QueryRequestPayload{}, &payloads.QueryRequestPayload{})
	m.BatchItem[0].MessageExtension = &kmip.MessageExtension{VendorIdentification: "v"}
	m.BatchItem[1].MessageExtension = &kmip.MessageExtension{VendorIdentification: "v", CriticalityIndicator: true}
	results := c.send(m)
	c.Check(results[0].Err())
	checkFailure(t, results[1], kmip.OperationQuery, kmip.ResultReasonFeatureNotSupported, "extension")
}

func TestHeader(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	m := c.message(&payloads.DiscoverVersionsRequestPayload{ProtocolVersion: []kmip.ProtocolVersion{kmip.V2_0, kmip.V1_1, kmip.V1_3}})
	m.Header.ClientCorrelationValue, m.Header.AsynchronousIndicator = "trace", new(true)
	m.Header.Authentication = &kmip.Authentication{Credential: kmip.Credential{
		CredentialType:  0x80000000, // the library cannot decode it
		CredentialValue: kmip.CredentialValue{UserPassword: &kmip.CredentialValueUserPassword{Username: "root", Password: "x"}},
	}}
	response := decodeResponse(t, c.serve(ttlv.MarshalTTLV(m)))
	c.Check(response.BatchItem[0].Err())
	got := response.BatchItem[0].ResponsePayload.(*payloads.DiscoverVersionsResponsePayload).ProtocolVersion
	if !slices.Equal(got, []kmip.ProtocolVersion{kmip.V1_3, kmip.V1_1}) || response.Header.ClientCorrelationValue != "trace" {
		t.Errorf("got %v with the header %+v", got, response.Header)
	}
}

func TestBatches(t *testing.T) {
	c := newClient(t, kmip.V1_2)
	results := c.succeeds(createAES(named("a")), &payloads.ActivateRequestPayload{}, createAES(named("b")),
		&payloads.LocateRequestPayload{Attribute: []kmip.Attribute{named("a")}}, &payloads.GetRequestPayload{})
	id := results[0].ResponsePayload.(*payloads.CreateResponsePayload).UniqueIdentifier
	if got := results[4].ResponsePayload.(*payloads.GetResponsePayload).UniqueIdentifier; got != id {
		t.Errorf("Get returned %s, want the located object %s", got, id)
	}
	c.has(id, attr("State", kmip.StateActive))

	// An ambiguous Locate clears the placeholder, and a batch stops at its first error by default.
	m := c.message(createAES(), &payloads.LocateRequestPayload{}, &payloads.DestroyRequestPayload{}, createAES(named("c")))
	results = c.send(m)
	checkFailure(t, results[2], kmip.OperationDestroy, kmip.ResultReasonItemNotFound, "no Unique Identifier")
	checkFailure(t, results[3], kmip.OperationCreate, kmip.ResultReasonOperationCanceledByRequester, "not run")
	m.Header.BatchErrorContinuationOption = kmip.BatchErrorContinuationOptionContinue
	c.Check(c.send(m)[3].Err())
}

func TestMaximumResponseSize(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	for _, request := range []kmip.OperationPayload{&payloads.GetRequestPayload{UniqueIdentifier: c.create()}, createAES()} {
		m := c.message(request)
		m.Header.MaximumResponseSize = int32(len(c.serve(ttlv.MarshalTTLV(m))))
		c.Check(c.send(m)[0].Err())
		before := len(c.locate())
		m.Header.MaximumResponseSize--
		checkFailure(t, c.send(m)[0], request.Operation(), kmip.ResultReasonResponseTooLarge, "Maximum Response Size")
		if len(c.locate()) != before {
			t.Error("an object was created although the client cannot learn its ID")
		}
	}
}

func TestBatchTimeout(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	c.itemTime = 40 * time.Second
	results := c.send(c.message(createAES(), createAES(), createAES()))
	c.Check(errors.Join(results[0].Err(), results[1].Err()))
	checkFailure(t, results[2], kmip.OperationCreate, kmip.ResultReasonGeneralFailure, "smaller batches")
	if ids := c.locate(); len(ids) != 2 {
		t.Errorf("the batch created %d objects", len(ids))
	}
}

func TestResponseMemory(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	large := &payloads.GetRequestPayload{UniqueIdentifier: c.register(password(strings.Repeat("x", 60_000)))}
	c.memory = 200_000
	results := c.send(c.message(large, large, createAES()))
	c.Check(errors.Join(results[0].Err(), results[1].Err()))
	checkFailure(t, results[2], kmip.OperationCreate, kmip.ResultReasonGeneralFailure, "out of memory")

	c.memory = 0 // small responses need no reservation
	if ids := c.locate(); len(ids) != 1 {
		t.Errorf("located %d objects", len(ids))
	}
	c.succeeds(slices.Repeat([]kmip.OperationPayload{createAES()}, 100)...)
	c.succeeds(slices.Repeat([]kmip.OperationPayload{createAES()}, 100)...)
	c.fails(&payloads.LocateRequestPayload{}, kmip.ResultReasonGeneralFailure, "out of memory")
}

func TestFaults(t *testing.T) {
	c := newClient(t, kmip.V1_0)
	for _, kind := range fault.Kinds() {
		c.reject = fault.Wrap(kind, "test", "the detail", errors.New("the cause"))
		result := c.send(c.message(createAES()))[0]
		if result.ResultReason == 0 || result.ResultMessage == "" || strings.Contains(result.ResultMessage, "the cause") ||
			kind.Retryable() && result.ResultReason != kmip.ResultReasonGeneralFailure {
			t.Errorf("%v: got %v, want a reason (GeneralFailure if retryable) and a message without the cause",
				kind, result.Err())
		}
	}
	c.reject = fault.New(fault.Unauthenticated, "test", "the certificate has expired")
	c.fails(createAES(), kmip.ResultReasonAuthenticationNotSuccessful, "the certificate has expired")
}

func TestAppendError(t *testing.T) {
	request := ttlv.MarshalTTLV(new(kmip.NewRequestMessage(kmip.V1_3, createAES())))
	for length := range len(request) + 1 {
		response := decodeResponse(t, adapter.AppendError(nil, request[:length], fault.New(fault.TooLarge, "test", "too large")))
		op := response.BatchItem[0].Operation
		checkFailure(t, response.BatchItem[0], op, kmip.ResultReasonInvalidMessage, "too large")
		if length >= 128 && (op != kmip.OperationCreate || response.Header.ProtocolVersion != kmip.V1_3) {
			t.Fatalf("the response to the first %d bytes is %+v", length, response)
		}
	}
}

// FuzzServe checks that every input gets a decodable response, and that none causes an internal error or a panic.
func FuzzServe(f *testing.F) {
	c := newClient(f, kmip.V1_4)
	gcm := &kmip.CryptographicParameters{BlockCipherMode: kmip.BlockCipherModeGCM}
	custom := attr("x-a", structure(0, ttlv.Value{Tag: 0x540001, Value: int64(1)}))
	// Each seed creates the object on which it operates, because identifiers are random.
	for _, batch := range [][]kmip.OperationPayload{
		{&payloads.DiscoverVersionsRequestPayload{}, &payloads.QueryRequestPayload{QueryFunction: []kmip.QueryFunction{1, 2, 3, 8, 11}}},
		{
			createAES(attr("Cryptographic Parameters", gcm)), &payloads.ActivateRequestPayload{},
			&payloads.EncryptRequestPayload{Data: []byte("x")}, &payloads.GetRequestPayload{},
			&payloads.DecryptRequestPayload{CryptographicParameters: gcm, Data: make([]byte, 32), IVCounterNonce: make([]byte, 12)},
		},
		{
			registration(password("x"), named("Secret Data")), &payloads.AddAttributeRequestPayload{Attribute: custom},
			&payloads.ModifyAttributeRequestPayload{Attribute: custom}, &payloads.GetAttributesRequestPayload{},
			&payloads.DeleteAttributeRequestPayload{AttributeName: "x-a"}, &payloads.GetAttributeListRequestPayload{},
			&payloads.RevokeRequestPayload{RevocationReason: kmip.RevocationReason{RevocationReasonCode: 2}},
			&payloads.DestroyRequestPayload{},
		},
		{&payloads.CreateKeyPairRequestPayload{CommonTemplateAttribute: p256()}, &payloads.GetRequestPayload{KeyFormatType: 6}},
		{createAES(custom), &payloads.RekeyRequestPayload{Offset: new(time.Hour), TemplateAttribute: with(custom)}, check("", usage(4))},
		{kmip.NewUnknownPayload(kmip.OperationLocate, wrapped(f, named("a")))},
		{registration(template(custom)), &payloads.GetRequestPayload{}},
		{&payloads.LocateRequestPayload{MaximumItems: 1, Attribute: []kmip.Attribute{custom, attr("Initial Date", c.Clock.Now())}}},
	} {
		f.Add(ttlv.MarshalTTLV(c.message(batch...)))
	}
	f.Fuzz(func(t *testing.T, request []byte) {
		c.tb, c.ran = t, nil
		for _, result := range decodeResponse(t, c.serve(request)).BatchItem {
			if (result.ResultStatus == kmip.ResultStatusSuccess) == (result.ResultMessage != "") {
				t.Errorf("inconsistent result: %+v", result)
			}
		}
	})
}

// TestCorruptedMessages changes each byte of a request in turn. Some of the results make the library's decoder panic.
func TestCorruptedMessages(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	request := ttlv.MarshalTTLV(c.message(&payloads.AddAttributeRequestPayload{Attribute: attr("x-a", true)}))
	for i := range request {
		for _, b := range []byte{0, 1, 4, 0xFF} {
			corrupted := slices.Clone(request)
			corrupted[i] = b
			if result := decodeResponse(t, c.serve(corrupted)).BatchItem[0]; result.Err() == nil {
				t.Fatalf("byte %d = %d: %+v", i, b, result)
			}
		}
	}
}
