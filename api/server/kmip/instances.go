package kmip

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/ttlv"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/kmipobjects"
)

// instance is one value of an attribute. Its index stays the same when other instances are added or deleted.
type instance struct {
	index uint32
	value any
}

// defaultNames need not be unique, because PyKMIP gives them to every object that is registered without a name.
var defaultNames = []string{
	"Symmetric Key", "Public Key", "Private Key", "Secret Data", "Opaque Object", "Certificate", "X.509 Certificate",
}

// instances returns the attribute's values in an object.
func (a *attribute) instances(o kmipobjects.Object) []instance {
	var all []instance
	switch {
	case a.get != nil:
		if value := a.get(o); value != nil {
			all = append(all, instance{value: value})
		}
	case a.name == kmip.AttributeNameName:
		for _, n := range o.Names {
			all = append(all, instance{n.Index, kmip.Name{NameValue: n.Value, NameType: kmip.NameType(n.Type)}})
		}
	case a.name == kmip.AttributeNameLink:
		for _, l := range o.Links {
			all = append(all, instance{l.Index, kmip.Link{LinkType: kmip.LinkType(l.Type), LinkedObjectIdentifier: l.ID}})
		}
	default:
		return storedInstances(o.KMIPObject, a.name)
	}
	return all
}

// instance returns the instance with the given index.
func (a *attribute) instance(o *entity.KMIPObject, index uint32) (instance, bool) {
	for _, in := range a.instances(kmipobjects.Object{KMIPObject: o}) {
		if in.index == index {
			return in, true
		}
	}
	return instance{}, false
}

// nextIndex returns the index for a new instance.
func (a *attribute) nextIndex(o *entity.KMIPObject) (next uint32) {
	if a.multiple {
		for _, in := range a.instances(kmipobjects.Object{KMIPObject: o}) {
			next = max(next, in.index+1)
		}
	}
	return next
}

// put adds or replaces an instance.
func (a *attribute) put(o *entity.KMIPObject, in instance) error {
	if a.set != nil {
		return a.set(o, in.value)
	}
	switch v := in.value.(type) {
	case kmip.Name:
		if v.NameType == 0 {
			return invalidField("the Name has no Name Type")
		}
		name := entity.ObjectName{
			Index: in.index, Value: v.NameValue, Type: uint32(v.NameType), Shared: slices.Contains(defaultNames, v.NameValue),
		}
		o.Names = replaceOrAppend(o.Names, name, func(n entity.ObjectName) bool { return n.Index == in.index })
	case kmip.Link:
		if v.LinkType == 0 {
			return invalidField("the Link has no Link Type")
		}
		o.Links = replaceOrAppend(o.Links, entity.ObjectLink{Index: in.index, ID: v.LinkedObjectIdentifier, Type: uint32(v.LinkType)},
			func(l entity.ObjectLink) bool { return l.Index == in.index })
	default:
		store(o, a.name, in)
	}
	return nil
}

// remove deletes an instance of a deletable attribute.
func (a *attribute) remove(o *entity.KMIPObject, index uint32) {
	switch a.name {
	case kmip.AttributeNameName:
		o.Names = slices.DeleteFunc(o.Names, func(n entity.ObjectName) bool { return n.Index == index })
	case kmip.AttributeNameLink:
		o.Links = slices.DeleteFunc(o.Links, func(l entity.ObjectLink) bool { return l.Index == index })
	default:
		o.Attributes = slices.DeleteFunc(o.Attributes, isInstance(a.name, index))
	}
}

// wire returns an instance as it appears in a response.
func (a *attribute) wire(in instance) kmip.Attribute {
	wire := kmip.Attribute{AttributeName: a.name, AttributeValue: in.value}
	if in.index != 0 {
		wire.AttributeIndex = new(signed(in.index))
	}
	return wire
}

// store adds or replaces an instance in Object.Attributes. The stored value is the TTLV item Attribute Value.
func store(o *entity.KMIPObject, name kmip.AttributeName, in instance) {
	stored := entity.ObjectAttribute{Index: in.index, Name: string(name), Value: encodeValue(in.value)}
	o.Attributes = replaceOrAppend(o.Attributes, stored, isInstance(name, in.index))
}

func encodeValue(value any) []byte { return encode(latestVersion, kmip.TagAttributeValue, value, 0) }

// storedInstances decodes the instances of an attribute in Object.Attributes.
func storedInstances(o *entity.KMIPObject, name kmip.AttributeName) []instance {
	var all []instance
	for _, stored := range o.Attributes {
		if stored.Name != string(name) {
			continue
		}
		// The library chooses the value's type by the name.
		encoded := appendStructure(nil, kmip.TagAttribute, func(out []byte) []byte {
			return append(appendItem(out, kmip.TagAttributeName, ttlv.TypeTextString, stored.Name), stored.Value...)
		})
		var decoded kmip.Attribute
		if decodeLeniently(item{tag: kmip.TagAttribute, raw: encoded}, &decoded) == nil {
			all = append(all, instance{stored.Index, decoded.AttributeValue})
		}
	}
	return all
}

// firstStored returns the first value of an attribute in Object.Attributes, or nil.
func firstStored(o *entity.KMIPObject, name kmip.AttributeName) any {
	if all := storedInstances(o, name); len(all) > 0 {
		return all[0].value
	}
	return nil
}

// AttributeText returns the value of a stored attribute for display. It shows only the size of a byte string, which may
// be a secret.
func AttributeText(stored entity.ObjectAttribute) string {
	return attributeText(stored, func(b []byte) string { return fmt.Sprintf("%d bytes", len(b)) })
}

// FullAttributeText is like AttributeText, but shows byte strings in hexadecimal.
func FullAttributeText(stored entity.ObjectAttribute) string {
	return attributeText(stored, func(b []byte) string { return fmt.Sprintf("0x%x", b) })
}

func attributeText(stored entity.ObjectAttribute, bytesText func([]byte) string) string {
	var value ttlv.Value
	if decodeLeniently(item{tag: kmip.TagAttributeValue, raw: slices.Clone(stored.Value)}, &value) != nil {
		return bytesText(stored.Value)
	}
	return valueText(value, bytesText)
}

func valueText(value ttlv.Value, bytesText func([]byte) string) string {
	switch v := value.Value.(type) {
	case []byte:
		return bytesText(v)
	case time.Time:
		return v.UTC().Format(time.RFC3339)
	case ttlv.Struct:
		fields := make([]string, len(v))
		for i, field := range v {
			fields[i] = ttlv.TagString(field.Tag) + ": " + valueText(field, bytesText)
		}
		return "{" + strings.Join(fields, ", ") + "}"
	default:
		return strings.Map(func(r rune) rune {
			if !unicode.IsPrint(r) {
				return unicode.ReplacementChar
			}
			return r
		}, fmt.Sprint(v))
	}
}

func isInstance(name kmip.AttributeName, index uint32) func(entity.ObjectAttribute) bool {
	return func(a entity.ObjectAttribute) bool { return a.Name == string(name) && a.Index == index }
}

func replaceOrAppend[E any](list []E, e E, same func(E) bool) []E {
	if i := slices.IndexFunc(list, same); i >= 0 {
		list[i] = e
		return list
	}
	return append(list, e)
}
