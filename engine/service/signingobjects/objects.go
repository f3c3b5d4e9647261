package signingobjects

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/redact"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/usecase"
)

// Object is a private key, a public key or a certificate.
type Object struct {
	Ref         keys.ObjectRef
	Label       keys.ObjectLabel // as displayed, which can differ from the stored one
	Key         *keys.NamedKey   // nil for a certificate
	Version     *keys.Version    // nil for a certificate
	Certificate *keys.Certificate
	Modifiable  bool
}

// owner returns the object's context and the ID of its creator, which is empty for an administrator's key.
func (o *Object) owner() (contextName, creator string) {
	if o.Certificate != nil {
		return o.Certificate.Context, o.Certificate.CreatedBy
	}
	return o.Key.Context, o.Key.CreatedBy
}

var (
	errNoObject = fault.New(fault.NotFound, op, "signing object not found")
	errUserKey  = fault.New(fault.Forbidden, op,
		"a user can delete only certificates; to remove a key, deactivate and destroy its version")
	errNotCreator = fault.New(fault.Forbidden, op,
		"an application can change only the objects that it created, and needs a signing grant; ask an administrator")
	errBlocked = fault.New(fault.KeyState, op,
		"the context or key is disabled, or a key version is suspended; ask an administrator")
)

// checkModifiable decides both whether a write to an object is allowed, and Object.Modifiable.
func (w *viewer) checkModifiable(o *Object) error {
	name, creator := o.owner()
	suspended := func(v *keys.Version) bool { return v.State == keys.Suspended }
	switch {
	case w.app == nil && o.Certificate == nil:
		return errUserKey
	case w.user != nil && !rbac.UserMay(w.user.Roles, rbac.DeleteSigningObject):
		return usecase.ErrForbidden
	case w.app == nil:
		return nil
	case creator != w.app.ID || !rbac.ApplicationMay(w.subject, w.app, rbac.DeleteSigningObject, name):
		return errNotCreator
	case !w.enabled(name),
		o.Key != nil && (o.Key.Disabled || slices.ContainsFunc(w.tenant.NamedKeyVersions(o.Key.Name), suspended)):
		return errBlocked
	}
	return nil
}

func (w *viewer) enabled(contextName string) bool {
	c := w.tenant.Context(contextName)
	return c != nil && c.Status == entity.Enabled
}

// transitProperties returns the zero value for a native key.
func (w *viewer) transitProperties(k *keys.NamedKey) entity.TransitKey {
	c := w.tenant.Context(k.Context)
	if c == nil {
		return entity.TransitKey{}
	}
	return keyref.TransitKey{Context: c, NamedKey: k}.Properties()
}

// certifiable reports whether a key, which may be nil, can have certificates.
func (w *viewer) certifiable(k *keys.NamedKey) bool {
	if k == nil {
		return false
	}
	c := w.tenant.Context(k.Context)
	return c != nil && keyref.TransitKey{Context: c, NamedKey: k}.Certifiable()
}

// listed returns the versions of a key that have objects, newest first.
func (w *viewer) listed(k *keys.NamedKey) (list []*keys.Version) {
	if !w.certifiable(k) {
		return nil
	}
	oldest := w.transitProperties(k).MinEncryption
	for _, v := range w.tenant.NamedKeyVersions(k.Name) {
		if k.HasObjects(v) && v.Number >= oldest {
			list = append(list, v)
		}
	}
	return list
}

func hidden(v *keys.Version, class keys.ObjectClass) bool {
	return class == keys.PublicKeyObject && v.Objects != nil && v.Objects.PublicHidden
}

func (w *viewer) keyObject(k *keys.NamedKey, v *keys.Version, class keys.ObjectClass, listed []*keys.Version) *Object {
	o := &Object{Ref: keys.ObjectRef{Class: class, ID: v.ID}, Label: keys.DisplayedLabel(v, class, listed), Key: k, Version: v}
	o.Modifiable = w.checkModifiable(o) == nil
	return o
}

func (w *viewer) certificateObject(c *keys.Certificate) *Object {
	o := &Object{Ref: keys.ObjectRef{Class: keys.CertificateObject, ID: c.ID}, Label: c.Object, Certificate: c}
	if v := w.followed(c); v != nil {
		o.Label = keys.DisplayedLabel(v, keys.PrivateKeyObject, w.listed(w.tenant.NamedKey(v.KeyName)))
	}
	o.Modifiable = w.checkModifiable(o) == nil
	return o
}

func (w *viewer) followed(c *keys.Certificate) *keys.Version {
	if c.Follows == "" {
		return nil
	}
	return w.tenant.Version(c.Follows)
}

// storedLabel returns a certificate's label without a version suffix, and its ID.
func (w *viewer) storedLabel(c *keys.Certificate) keys.ObjectLabel {
	if v := w.followed(c); v != nil {
		return v.ObjectLabel(keys.PrivateKeyObject)
	}
	return c.Object
}

// find returns the same error for an object that does not exist and for one that the caller may not see.
func (w *viewer) find(ref keys.ObjectRef) (*Object, error) {
	if ref.Class == keys.CertificateObject {
		if c := w.tenant.Certificate(ref.ID); c != nil && w.sees(c.Context) {
			return w.certificateObject(c), nil
		}
	} else if v := w.tenant.Version(ref.ID); v != nil && w.sees(v.Context) && !hidden(v, ref.Class) {
		k := w.tenant.NamedKey(v.KeyName)
		if listed := w.listed(k); slices.ContainsFunc(listed, v.Is) {
			return w.keyObject(k, v, ref.Class, listed), nil
		}
	}
	return nil, errNoObject
}

// Filter selects objects. The zero value selects all.
type Filter struct {
	Class      keys.ObjectClass
	Label      *string
	ID         *[]byte
	SubjectSum string // see keys.Certificate
	Object     string // see keys.ObjectRef
}

// mayMatch is a cheap test on the stored label and ID.
func (f *Filter) mayMatch(stored keys.ObjectLabel) bool {
	return (f.ID == nil || bytes.Equal(*f.ID, stored.ID)) &&
		(f.Label == nil || strings.HasPrefix(*f.Label, keys.LabelStem(stored.Label)))
}

// matches also accepts the plain label if there is an ID, because libp11 reloads an object by both after a rotation.
func (f *Filter) matches(o *Object, stored keys.ObjectLabel) bool {
	return f.wants(o.Ref.Class) && f.mayMatch(stored) &&
		(f.SubjectSum == "" || o.Certificate.SubjectSum == f.SubjectSum) &&
		(f.Label == nil || *f.Label == o.Label.Label || f.ID != nil && *f.Label == stored.Label)
}

func (f *Filter) wants(class keys.ObjectClass) bool {
	return (f.Class == 0 || f.Class == class) && (f.SubjectSum == "" || class == keys.CertificateObject)
}

// SigningObjects lists the objects of a context: first the certificates, then the keys by name.
func (s *Service) SigningObjects(
	ctx context.Context, c *usecase.Call, name string, f Filter, part usecase.Range,
) (usecase.List[*Object], error) {
	r := c.Begin(rbac.ListSigningObjects)
	r.Context = name
	var list usecase.List[*Object]
	var miss error
	err := s.base.RetryIfChanged(ctx, c, &r, func() (err error) {
		if list, err = s.list(c, name, &f, part.After); err != nil || s.base.SingleNode() {
			return err
		}
		for range list {
			return nil
		}
		miss = fault.New(fault.NotFound, op, "no object matches") // another node may have just created one
		return miss
	})
	if err == miss { //nolint:errorlint // identity, because errors.Is compares kinds
		err = nil
	}
	if err == nil && part.After == "" {
		err = s.noteMisses(c, &r, &f, list)
	}
	if err := s.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return usecase.MapList(list, s.displayed), nil
}

func (s *Service) displayed(o *Object) *Object {
	if o.Version != nil {
		o.Version = s.deps.NamedKeys.Displayed(o.Version)
	}
	return o
}

// The cursors of objects start with these, and sort like the list.
const certificateCursor, keyCursor = "c,", "k,"

func (s *Service) list(c *usecase.Call, name string, f *Filter, after string) (usecase.List[*Object], error) {
	w, err := s.identify(c, rbac.ListSigningObjects)
	switch {
	case err != nil:
		return nil, err
	case !entity.ValidContextName(name):
		return nil, keyref.ErrContextName
	case !w.sees(name):
		return nil, usecase.DeniedInContext(c.Subject, rbac.ListSigningObjects, redact.Name(name))
	case w.tenant.Context(name) == nil:
		return nil, contexts.ErrNoContext
	case after != "" && !strings.HasPrefix(after, certificateCursor) && !strings.HasPrefix(after, keyCursor):
		return nil, usecase.ErrCursor
	}
	return func(yield func(string, *Object) bool) {
		if f.Object != "" {
			w.listOne(name, f, after, yield)
		} else if w.listCertificates(name, f, after, yield) {
			w.listKeys(name, f, after, yield)
		}
	}, nil
}

func (w *viewer) listOne(name string, f *Filter, after string, yield func(string, *Object) bool) {
	o, err := w.find(keys.ParseObjectRef(f.Object))
	if err != nil || after != "" {
		return
	}
	var stored keys.ObjectLabel
	if o.Certificate != nil {
		stored = w.storedLabel(o.Certificate)
	} else {
		stored = o.Version.ObjectLabel(o.Ref.Class)
	}
	if in, _ := o.owner(); in == name && f.matches(o, stored) {
		yield(keyCursor, o)
	}
}

// listCertificates returns false if yield did.
func (w *viewer) listCertificates(name string, f *Filter, after string, yield func(string, *Object) bool) bool {
	if !f.wants(keys.CertificateObject) || strings.HasPrefix(after, keyCursor) {
		return true
	}
	for c := range w.tenant.CertificatesIn(name, entity.Span{After: strings.TrimPrefix(after, certificateCursor)}) {
		if f.SubjectSum != "" && c.SubjectSum != f.SubjectSum {
			continue
		}
		if stored := w.storedLabel(c); f.mayMatch(stored) {
			if o := w.certificateObject(c); f.matches(o, stored) && !yield(certificateCursor+c.ID, o) {
				return false
			}
		}
	}
	return true
}

func (w *viewer) listKeys(name string, f *Filter, after string, yield func(string, *Object) bool) {
	classes := slices.DeleteFunc([]keys.ObjectClass{keys.PrivateKeyObject, keys.PublicKeyObject},
		func(class keys.ObjectClass) bool { return !f.wants(class) })
	if len(classes) == 0 {
		return
	}
	var from string
	if rest, ok := strings.CutPrefix(after, keyCursor); ok {
		from, _, _ = strings.Cut(rest, ",")
	}
	var names []string
	for v := range w.tenant.VersionsInContext(name) {
		mayMatch := func(class keys.ObjectClass) bool { return f.mayMatch(v.ObjectLabel(class)) }
		if v.KeyName != "" && v.KeyName >= from && slices.ContainsFunc(classes, mayMatch) {
			names = append(names, v.KeyName)
		}
	}
	slices.Sort(names)
	for _, keyName := range slices.Compact(names) {
		k := w.tenant.NamedKey(keyName)
		listed := w.listed(k)
		for _, v := range slices.Backward(listed) {
			for _, class := range classes {
				stored := v.ObjectLabel(class)
				if hidden(v, class) || !f.mayMatch(stored) {
					continue
				}
				at, o := fmt.Sprintf("%s%s,%010d,%d", keyCursor, k.Name, v.Number, class), w.keyObject(k, v, class, listed)
				if (k.Name != from || at > after) && f.matches(o, stored) && !yield(at, o) {
					return
				}
			}
		}
	}
}
