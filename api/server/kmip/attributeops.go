package kmip

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/kmipobjects"
)

func (r *request) describe(ctx context.Context, id string) (kmipobjects.Object, error) {
	id, err := objectID(ctx, id)
	if err != nil {
		return kmipobjects.Object{}, err
	}
	return r.engine.KMIP.DescribeObject(ctx, r.call, id)
}

// attributeNames returns the names of the attributes that an object has in the request's version.
func (r *request) attributeNames(o kmipobjects.Object) []kmip.AttributeName {
	var names []kmip.AttributeName
	for _, a := range attributes {
		if a.since <= r.version.ProtocolVersionMinor && len(a.instances(o)) > 0 {
			names = append(names, a.name)
		}
	}
	for _, stored := range o.Attributes {
		if name := kmip.AttributeName(stored.Name); strings.HasPrefix(stored.Name, customPrefix) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

func getAttributeList(ctx context.Context, r *request, p *payloads.GetAttributeListRequestPayload) (any, error) {
	o, err := r.describe(ctx, p.UniqueIdentifier)
	if err != nil {
		return nil, err
	}
	return &payloads.GetAttributeListResponsePayload{UniqueIdentifier: o.ID, AttributeName: r.attributeNames(o)}, nil
}

// getAttributes skips the requested attributes that the object does not have, as the specification requires.
func getAttributes(ctx context.Context, r *request, p *payloads.GetAttributesRequestPayload) (any, error) {
	seen := make(map[kmip.AttributeName]bool, len(p.AttributeName))
	for _, name := range p.AttributeName {
		if seen[name] {
			return nil, invalidMessage("the attribute %.64q is requested more than once", name)
		}
		seen[name] = true
	}
	o, err := r.describe(ctx, p.UniqueIdentifier)
	if err != nil {
		return nil, err
	}
	names := p.AttributeName
	if len(names) == 0 {
		names = r.attributeNames(o)
	}
	response := &payloads.GetAttributesResponsePayload{UniqueIdentifier: o.ID}
	for _, name := range names {
		if a, known := attributeNamed(name, r.version); known && (seen[name] || !a.onlyByName(r.version)) {
			for _, in := range a.instances(o) {
				response.Attribute = append(response.Attribute, a.wire(in))
			}
		}
	}
	return response, nil
}

// attributeResponse is the response payload of AddAttribute, ModifyAttribute and DeleteAttribute.
type attributeResponse struct {
	UniqueIdentifier string
	Attribute        kmip.Attribute
}

// editAttribute updates one attribute of an object. edit returns the instance for the response, and may run repeatedly.
func (r *request) editAttribute(ctx context.Context, id string, name kmip.AttributeName, need access,
	edit func(*attribute, *entity.KMIPObject) (instance, error),
) (any, error) {
	id, err := objectID(ctx, id)
	if err != nil {
		return nil, err
	}
	a, err := writableAttribute(name, r.version, need)
	if err != nil {
		return nil, err
	}
	var edited instance
	_, err = r.engine.KMIP.UpdateObject(ctx, r.call, id, func(o *entity.KMIPObject) (err error) {
		edited, err = edit(&a, o)
		return err
	})
	if errors.Is(err, kmipobjects.ErrNameTaken) {
		err = reasonError{err, kmip.ResultReasonIllegalOperation}
	}
	return &attributeResponse{id, a.wire(edited)}, err
}

func addAttribute(ctx context.Context, r *request, p *payloads.AddAttributeRequestPayload) (any, error) {
	if indexOf(p.Attribute.AttributeIndex) != 0 {
		return nil, invalidField("the server assigns the Attribute Index of a new attribute; omit it")
	}
	return r.editAttribute(ctx, p.UniqueIdentifier, p.Attribute.AttributeName, modifiable,
		func(a *attribute, o *entity.KMIPObject) (instance, error) {
			in := instance{a.nextIndex(o), p.Attribute.AttributeValue}
			// VAST Data adds the Operation Policy Name again after it has created a key with it.
			if old, exists := a.instance(o, in.index); exists && (a.name != operationPolicyName || old.value != in.value) {
				return in, failure(fault.Conflict, kmip.ResultReasonIllegalOperation,
					"the object already has the attribute %q; use ModifyAttribute", a.name)
			}
			return in, a.put(o, in)
		})
}

func modifyAttribute(ctx context.Context, r *request, p *payloads.ModifyAttributeRequestPayload) (any, error) {
	return r.editAttribute(ctx, p.UniqueIdentifier, p.Attribute.AttributeName, modifiable,
		func(a *attribute, o *entity.KMIPObject) (instance, error) {
			in := instance{indexOf(p.Attribute.AttributeIndex), p.Attribute.AttributeValue}
			if len(a.instances(kmipobjects.Object{KMIPObject: o})) == 0 {
				return in, invalidField("the object has no attribute %.64q; use AddAttribute", a.name)
			}
			if _, exists := a.instance(o, in.index); !exists {
				return in, a.errNoInstance(in.index)
			}
			// The engine rejects a new date, but cannot see an attempt to write the same one.
			if a.name == kmip.AttributeNameActivationDate && o.State != entity.ObjectPreActive {
				return in, fault.Wrap(fault.KeyState, faultOp, "the activation date can be changed only while the object "+
					"is pre-active", kmipobjects.ErrState)
			}
			return in, a.put(o, in)
		})
}

func deleteAttribute(ctx context.Context, r *request, p *payloads.DeleteAttributeRequestPayload) (any, error) {
	return r.editAttribute(ctx, p.UniqueIdentifier, p.AttributeName, deletable,
		func(a *attribute, o *entity.KMIPObject) (instance, error) {
			in, exists := a.instance(o, indexOf(p.AttributeIndex))
			if !exists {
				return in, a.errNoInstance(indexOf(p.AttributeIndex))
			}
			a.remove(o, in.index)
			return in, nil
		})
}

func (a *attribute) errNoInstance(index uint32) error {
	return failure(fault.NotFound, kmip.ResultReasonItemNotFound,
		"the object has no attribute %.64q with index %d; GetAttributes returns the indexes", a.name, signed(index))
}

// indexOf returns an optional Attribute Index, which defaults to 0.
func indexOf(index *int32) uint32 {
	if index == nil {
		return 0
	}
	return unsigned(*index)
}
