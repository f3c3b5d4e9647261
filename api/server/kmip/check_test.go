package kmip_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"
)

func check(id string, fields ...ttlv.Value) kmip.OperationPayload {
	if id != "" {
		fields = append(ttlv.Struct{{Tag: kmip.TagUniqueIdentifier, Value: id}}, fields...)
	}
	return kmip.NewUnknownPayload(kmip.OperationCheck, fields...)
}

func usage(mask int32) ttlv.Value {
	return ttlv.Value{Tag: kmip.TagCryptographicUsageMask, Value: mask}
}

// checkFields returns the fields that are present in a Check response.
func checkFields(t *testing.T, response kmip.OperationPayload) (fields ttlv.Struct) {
	t.Helper()
	p, ok := response.(*payloads.CheckResponsePayload)
	if !ok {
		t.Fatalf("got the payload %T, want that of Check", response)
	}

	if p.UniqueIdentifier != "" {
		fields = append(fields, ttlv.Value{Tag: kmip.TagUniqueIdentifier, Value: p.UniqueIdentifier})
	}
	if p.UsageLimitsCount != nil {
		fields = append(fields, ttlv.Value{Tag: kmip.TagUsageLimitsCount, Value: *p.UsageLimitsCount})
	}
	if p.CryptographicUsageMask != 0 {
		fields = append(fields, usage(int32(p.CryptographicUsageMask)))
	}
	if p.LeaseTime != nil {
		fields = append(fields, ttlv.Value{Tag: kmip.TagLeaseTime, Value: *p.LeaseTime})
	}
	return fields
}

func TestCheck(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	now := c.Clock.Now()
	activeKey := func(more ...kmip.Attribute) string { return c.create(append(more, attr("Activation Date", now))...) }
	active, revoked, destroyed := activeKey(), activeKey(), c.create()
	c.succeeds(revocation(revoked, kmip.RevocationReasonCodeSuperseded), &payloads.DestroyRequestPayload{UniqueIdentifier: destroyed})
	sign, encrypt, decrypt := usage(1), usage(4), usage(8)
	lease := func(d time.Duration) ttlv.Value { return ttlv.Value{Tag: kmip.TagLeaseTime, Value: d} }
	count := func(n int64) ttlv.Value { return ttlv.Value{Tag: kmip.TagUsageLimitsCount, Value: n} }
	const denied = kmip.ResultReasonPermissionDenied
	type fields = ttlv.Struct
	for name, tt := range map[string]struct {
		id      string
		request fields
		reason  kmip.ResultReason
		want    fields
	}{
		"no fields":        {c.create(), nil, 0, nil},
		"zero values":      {active, fields{count(0), usage(0), lease(0)}, 0, nil},
		"all fields":       {active, fields{count(1 << 40), usage(12), lease(time.Hour)}, 0, nil},
		"other use":        {active, fields{count(1), sign, lease(time.Hour)}, denied, fields{sign}},
		"long lease":       {active, fields{encrypt, lease(2 * time.Hour)}, denied, fields{lease(2 * time.Hour)}},
		"pre-active":       {c.create(), fields{decrypt}, denied, fields{decrypt}},
		"revoked, encrypt": {revoked, fields{encrypt}, denied, fields{encrypt}},
		"revoked, decrypt": {revoked, fields{decrypt}, 0, nil},
		"too late":         {activeKey(attr("Protect Stop Date", now)), fields{encrypt}, denied, fields{encrypt}},
		"too early":        {activeKey(attr("Process Start Date", now.Add(time.Hour))), fields{decrypt}, denied, fields{decrypt}},
		"destroyed":        {destroyed, nil, kmip.ResultReasonItemNotFound, nil},
		"negative count":   {active, fields{count(-1)}, kmip.ResultReasonInvalidField, nil},
	} {
		if tt.reason == 0 {
			tt.want = fields{{Tag: kmip.TagUniqueIdentifier, Value: tt.id}}
		}
		got := c.send(c.message(check(tt.id, tt.request...)))[0]
		if got.ResultReason != tt.reason || !slices.Equal(checkFields(t, got.ResponsePayload), tt.want) {
			t.Errorf("%s: got %+v and %v, want %v", name, got.ResponsePayload, got.Err(), tt.want)
		}
	}

	// Only a denial clears the ID placeholder.
	get := &payloads.GetRequestPayload{}
	m := c.message(createAES(attr("Activation Date", now)), check("", encrypt), get, check("", sign), get)
	m.Header.BatchErrorContinuationOption = kmip.BatchErrorContinuationOptionContinue
	results := c.send(m)
	c.Check(results[2].Err())
	checkFailure(t, results[4], kmip.OperationGet, kmip.ResultReasonItemNotFound, "no Unique Identifier")
}
