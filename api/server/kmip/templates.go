package kmip

import (
	"bytes"
	"context"
	"slices"

	"github.com/ovh/kmip-go"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/kmipobjects"
)

// templateType is the object type Template, which KMIP 1.3 deprecates but the storage array profile requires.
const templateType = kmip.ObjectType(entity.ObjectTemplate)

const (
	maxTemplates = 8 // in one Template-Attribute structure
	// maxRequestAttributes limits each list of attributes in a request.
	maxRequestAttributes = 256
)

// template is a Template object. Its encoding is the object's material.
type template struct{ Attribute []kmip.Attribute }

// draft returns a new object with the attributes of the given structures, which may be nil. For an attribute with a
// single instance, later structures take precedence, and explicit attributes take precedence over templates.
func (r *request) draft(ctx context.Context, t kmip.ObjectType, sources ...*kmip.TemplateAttribute) (entity.KMIPObject, error) {
	o := entity.KMIPObject{ObjectMaterial: entity.ObjectMaterial{Type: entity.ObjectType(t)}}
	for _, source := range sources {
		err := r.eachList(ctx, source, func(list []kmip.Attribute, version kmip.ProtocolVersion) error { return apply(&o, list, version) })
		if err != nil {
			return o, err
		}
	}
	return o, nil
}

// eachList visits the attributes of each template that a structure names, and then its own. The structure may be nil.
func (r *request) eachList(
	ctx context.Context, source *kmip.TemplateAttribute, visit func([]kmip.Attribute, kmip.ProtocolVersion) error,
) error {
	if source == nil {
		return nil
	}
	names := source.Name //nolint:staticcheck // deprecated in KMIP 1.3
	if len(names) > maxTemplates {
		return invalidField("the request names %d templates; use at most %d", len(names), maxTemplates)
	}
	for _, name := range names {
		inherited, err := r.loadTemplate(ctx, name.NameValue)
		if err != nil {
			return err
		}
		if err := visit(inherited, latestVersion); err != nil {
			return err
		}
	}
	return visit(source.Attribute, r.version)
}

// apply sets the initial attributes of a new object.
func apply(o *entity.KMIPObject, list []kmip.Attribute, version kmip.ProtocolVersion) error {
	if len(list)+len(o.Attributes) > maxRequestAttributes {
		return invalidField("the object has too many attributes; use at most %d", entity.MaxObjectAttributes)
	}
	seen := make(map[kmip.AttributeName][]byte)
	for _, given := range list {
		a, err := writableAttribute(given.AttributeName, version, initial)
		if err != nil {
			return err
		}
		encoded := encodeValue(given.AttributeValue)
		if earlier, repeated := seen[a.name]; repeated && !a.multiple && !bytes.Equal(earlier, encoded) {
			return failure(fault.Malformed, kmip.ResultReasonIndexOutofBounds, "the attribute %q can have only one value", a.name)
		}
		seen[a.name] = encoded
		if err := a.put(o, instance{a.nextIndex(o), given.AttributeValue}); err != nil {
			return err
		}
	}
	return nil
}

// loadTemplate returns the attributes that objects inherit from the named template.
func (r *request) loadTemplate(ctx context.Context, name string) ([]kmip.Attribute, error) {
	ids, _, err := r.engine.KMIP.LocateObjects(ctx, r.call, kmipobjects.Query{Name: name, Max: 1, Match: func(o kmipobjects.Object) bool {
		return o.Type == entity.ObjectTemplate && name != ""
	}})
	if err != nil {
		return nil, err
	}
	if len(ids) == 0 {
		return nil, failure(fault.NotFound, kmip.ResultReasonItemNotFound, "there is no template named %.64q; register it first", name)
	}
	_, material, err := r.getObject(ctx, ids[0])
	if err != nil {
		return nil, err
	}
	t, err := decodeTemplate(material)
	return slices.DeleteFunc(t.Attribute, isName), err
}

// prepareTemplate returns the material of a new template. As in KMIP 1.0, a Name inside it names the template itself.
func (r *request) prepareTemplate(o *entity.KMIPObject, list []kmip.Attribute) ([]byte, error) {
	var names []kmip.Attribute
	for _, given := range list {
		if _, err := writableAttribute(given.AttributeName, r.version, initial); err != nil {
			return nil, err
		}
		if isName(given) {
			names = append(names, given)
		}
	}
	return encode(latestVersion, kmip.TagTemplate, &template{list}, 0), apply(o, names, r.version)
}

func decodeTemplate(material []byte) (t template, err error) {
	if err := decodeLeniently(item{tag: kmip.TagTemplate, raw: material}, &t); err != nil {
		return t, fault.Wrap(fault.Internal, faultOp, "a stored template is malformed", err)
	}
	return t, nil
}

func isName(a kmip.Attribute) bool { return a.AttributeName == kmip.AttributeNameName }
