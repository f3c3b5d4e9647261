package kmip

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/kmipserver"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/kmipobjects"
)

const (
	maxCriteria = 32
	shortList   = 256 // results
	// locatedSize is the memory used per result: the list of identifiers, its encoding as it grows, and the response.
	locatedSize = 4 * idSize
)

// criterion reports whether an object matches one attribute of a Locate request.
type criterion func(kmipobjects.Object) bool

// unwrapAndLocate also accepts attributes inside a Template-Attribute structure, as FortiGate sends them.
func unwrapAndLocate(ctx context.Context, r *request) (any, error) {
	if sent := r.item.request; sent.field(kmip.TagTemplateAttribute).tag != 0 {
		r.item.request, _ = firstItem(appendStructure(nil, sent.tag, func(out []byte) []byte {
			for field := range sent.fields() {
				if _, whole := firstItem(field.raw); whole && field.tag == kmip.TagTemplateAttribute && field.kind == ttlv.TypeStructure {
					out = append(out, field.value...)
				} else {
					out = append(out, field.raw...)
				}
			}
			return out
		}))
	}
	return decoding(locate)(ctx, r)
}

func locate(ctx context.Context, r *request, p *payloads.LocateRequestPayload) (any, error) {
	if p.MaximumItems < 0 || p.OffsetItems < 0 {
		return nil, invalidField("Maximum Items and Offset Items must not be negative")
	}
	criteria, err := r.criteria(p)
	if err != nil {
		return nil, err
	}
	q := kmipobjects.Query{Offset: int(p.OffsetItems), Max: int(p.MaximumItems), Match: func(o kmipobjects.Object) bool {
		return !slices.ContainsFunc(criteria, func(matches criterion) bool { return !matches(o) })
	}}
	for _, given := range p.Attribute { // let the engine use an index
		switch v := given.AttributeValue.(type) {
		case kmip.Name:
			q.Name = v.NameValue
		case string:
			if given.AttributeName == kmip.AttributeNameUniqueIdentifier {
				q.ID = v
			}
		}
	}
	ids, total, err := r.engine.KMIP.LocateObjects(ctx, r.call, q)
	if err != nil {
		return nil, err
	}
	if err := r.runner.Reserve(r.memory() + len(ids)*locatedSize); err != nil {
		return nil, r.withhold(err)
	}
	r.long = len(ids) > shortList
	kmipserver.ClearIdPlaceholder(ctx)
	if len(ids) == 1 {
		kmipserver.SetIdPlaceholder(ctx, ids[0])
	}
	response := &payloads.LocateResponsePayload{UniqueIdentifier: ids}
	if p.MaximumItems > 0 || total > len(ids) { // only paging needs the total, and some clients cannot decode it
		response.LocatedItems = new(int32(total)) // #nosec G115 -- bounded by the object quota
	}
	return response, nil
}

func (r *request) criteria(p *payloads.LocateRequestPayload) ([]criterion, error) {
	if len(p.Attribute) > maxCriteria {
		return nil, invalidField("the request has %d attributes; use at most %d", len(p.Attribute), maxCriteria)
	}
	given := p.Attribute
	switch p.ObjectGroupMember {
	case 0:
	case kmip.ObjectGroupMemberFresh:
		given = append(given, kmip.Attribute{AttributeName: kmip.AttributeNameFresh, AttributeValue: true})
	default:
		return nil, unsupported("groups have no default member; omit the Object Group Member")
	}
	var criteria []criterion
	if p.StorageStatusMask != 0 && p.StorageStatusMask&kmip.StorageStatusOnlineStorage == 0 {
		criteria = append(criteria, func(kmipobjects.Object) bool { return false }) // nothing is archived
	}
	for _, g := range given {
		a, known := attributeNamed(g.AttributeName, r.version)
		if !known {
			return nil, errUnknownAttribute(g.AttributeName, r.version)
		}
		if _, isDate := g.AttributeValue.(time.Time); isDate {
			criteria = append(criteria, a.dateCriterion(given))
		} else {
			criteria = append(criteria, a.criterion(g.AttributeValue))
		}
	}
	return criteria, nil
}

// dateCriterion matches a date exactly. If the request has two dates for the attribute, it matches the range.
func (a *attribute) dateCriterion(given []kmip.Attribute) criterion {
	var bounds []int64
	for _, g := range given {
		if t, isDate := g.AttributeValue.(time.Time); isDate && g.AttributeName == a.name {
			bounds = append(bounds, t.Unix())
		}
	}
	first, last := slices.Min(bounds), slices.Max(bounds)
	return a.anyInstance(func(value any) bool {
		t, _ := value.(time.Time)
		return first <= t.Unix() && t.Unix() <= last
	})
}

// criterion matches a value. A mask or structure matches if it has at least the wanted bits or fields.
func (a *attribute) criterion(wanted any) criterion {
	encoded, _ := firstItem(encodeValue(wanted))
	switch w := wanted.(type) {
	case kmip.CryptographicUsageMask:
		return func(o kmipobjects.Object) bool { return o.UsageMask&unsigned(w) == unsigned(w) }
	case kmip.Name:
		return a.anyInstance(func(value any) bool {
			name, _ := value.(kmip.Name)
			return name.NameValue == w.NameValue && !differ(name.NameType, w.NameType)
		})
	case kmip.Link:
		return a.anyInstance(func(value any) bool {
			link, _ := value.(kmip.Link)
			return !differ(link.LinkType, w.LinkType) &&
				(w.LinkedObjectIdentifier == "" || link.LinkedObjectIdentifier == w.LinkedObjectIdentifier)
		})
	}
	switch {
	case a.get == nil: // compare stored values without decoding them, because a request may scan every object
		return func(o kmipobjects.Object) bool {
			return slices.ContainsFunc(o.Attributes, func(stored entity.ObjectAttribute) bool {
				value, _ := firstItem(stored.Value)
				return stored.Name == string(a.name) && includes(value, encoded)
			})
		}
	case encoded.kind != ttlv.TypeStructure:
		return func(o kmipobjects.Object) bool { return a.get(o) == wanted }
	default:
		return a.anyInstance(func(value any) bool {
			actual, _ := firstItem(encodeValue(value))
			return includes(actual, encoded)
		})
	}
}

func (a *attribute) anyInstance(matches func(value any) bool) criterion {
	return func(o kmipobjects.Object) bool {
		return slices.ContainsFunc(a.instances(o), func(in instance) bool { return matches(in.value) })
	}
}

// includes reports whether two items are equal, or whether a structure has all fields of the wanted one.
func includes(actual, wanted item) bool {
	if actual.kind != ttlv.TypeStructure || wanted.kind != ttlv.TypeStructure {
		return bytes.Equal(actual.raw, wanted.raw)
	}
	missing := wanted.value
	for field := range actual.fields() {
		missing, _ = bytes.CutPrefix(missing, field.raw)
	}
	return len(missing) == 0
}
