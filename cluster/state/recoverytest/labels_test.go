package recoverytest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// sharesLabel is part of the plan's warning about two keys with one PKCS#11 label or ID.
const sharesLabel = "shares the PKCS#11 "

// objectLabel returns one of few labels and IDs, so that sites choose the same. "seal" is also the name of a key.
func (g *gen) objectLabel() keys.ObjectLabel {
	return keys.ObjectLabel{Label: oneOf(g.world, "", "ca", "100%", "seal"), ID: oneOf(g.world, nil, []byte{1}, []byte{2})}
}

// tokenObject is a key or certificate as a PKCS#11 client finds it.
type tokenObject struct {
	keys.ObjectLabel
	tenant, context string
	key             string // "" for a certificate
}

func tokenObjects(f *facts) map[keys.ObjectRef]tokenObject {
	objects := map[keys.ObjectRef]tokenObject{}
	for _, v := range recordsOf[keys.Version](f) {
		if k := f.Tenant(v.Tenant).NamedKey(v.KeyName); k == nil || !k.HasObjects(v) {
			continue
		}

		for _, class := range []keys.ObjectClass{keys.PrivateKeyObject, keys.PublicKeyObject} {
			hidden := class == keys.PublicKeyObject && v.Objects != nil && v.Objects.PublicHidden
			if !hidden {
				objects[keys.ObjectRef{Class: class, ID: v.ID}] = tokenObject{v.ObjectLabel(class), v.Tenant, v.Context, v.KeyName}
			}
		}
	}

	for _, c := range recordsOf[keys.Certificate](f) {
		label := c.Object
		if v := f.Tenant(c.Tenant).Version(c.Follows); v != nil {
			label = v.ObjectLabel(keys.PrivateKeyObject)
		}
		objects[keys.ObjectRef{Class: keys.CertificateObject, ID: c.ID}] = tokenObject{label, c.Tenant, c.Context, ""}
	}
	return objects
}

// sharedWith returns the searches that find both objects, as the plan words them.
func (o tokenObject) sharedWith(other tokenObject) (names []string) {
	if o.tenant != other.tenant || o.context != other.context {
		return nil
	}

	if o.Label != "" && o.Label == other.Label {
		names = append(names, fmt.Sprintf("label %q", o.Label))
	}
	if len(o.ID) > 0 && bytes.Equal(o.ID, other.ID) {
		names = append(names, fmt.Sprintf("ID %x", o.ID))
	}
	return names
}

// checkLabels checks each label and ID that an object gets in a restore. If it comes from the backup, applications were
// unable to take it. If another key has it too, the plan names both.
func (r *restoration) checkLabels(before, after *facts) {
	old := tokenObjects(before)
	inBackup := tokenObjects(r.backup.facts)
	now := tokenObjects(after)
	reserved := r.backup.Difference(before.View).Names

	for ref, o := range now {
		isNew := func(name string) bool { return !slices.Contains(o.sharedWith(old[ref]), name) }
		for _, name := range o.sharedWith(inBackup[ref]) {
			if isNew(name) && !reserved[entity.NameOfSigningObject(o.tenant, o.context, name)] {
				r.failf("an application could take the %s of %s before the restore", name, ref)
			}
		}

		for _, other := range now {
			twoKeys := o.key != "" && other.key != "" && o.key != other.key
			for _, name := range o.sharedWith(other) {
				if twoKeys && isNew(name) && !warns(r.plan, sharesLabel+name, o.key, other.key) {
					r.failf("the plan does not say that %s and %s share the %s of %s", o.key, other.key, name, ref)
				}
			}
		}
	}
}

// warns reports whether an urgent entry of a plan contains all the texts.
func warns(plan entity.RestorePlan, texts ...string) bool {
	return slices.ContainsFunc(plan.Kept.Entries, func(e entity.PlanEntry) bool {
		missing := func(text string) bool { return !strings.Contains(e.Text, text) }
		return e.Urgent && !slices.ContainsFunc(texts, missing)
	})
}

// createLabeledKey creates an application's signing key in the tenant's only context.
func (c *scenario) createLabeledKey(s *site, name string, label keys.ObjectLabel) {
	c.do(s, func(g *gen) command.Command {
		create := g.newKey(c.tenant, g.context().Name, name)
		create.NamedKey.CreatedBy = "app"
		create.Version.Objects = &keys.VersionObjects{Private: label, Public: label}
		return create
	})
}

func (c *scenario) sharedLabel() {
	a := c.start(max(c.version, 6))
	c.do(a, createContext)
	b := c.promote(a, false)
	label := keys.ObjectLabel{Label: "100% issuing", ID: []byte{1}}
	c.createLabeledKey(a, "p11-lost", label)
	c.createLabeledKey(b, "p11-new", label)
	planOf := func(from *backup, s *site) entity.RestorePlan {
		plan, err := from.Plan(s.view(), c.restoreOptions(false))
		c.must(err)
		return plan
	}

	withheld := c.snapshot(a)
	withheld.LimitNames(func(string) bool { return false })
	plan := planOf(withheld, b)
	revealsNames := warns(plan, "issuing") || warns(plan, "p11-")
	if revealsNames || !warns(plan, sharesLabel) {
		c.failf("got %q, want a warning without names", plan.Kept.Lines)
	}

	interrupted := b.clone("interrupted")
	c.restoreWithoutFinishing(interrupted, c.snapshot(a))
	plan = planOf(c.snapshot(a), interrupted)
	if !warns(plan, "p11-lost from the backup", label.Label, "p11-new") {
		c.failf("got %q, want the warning again after an interruption", plan.Kept.Lines)
	}

	c.merge(b, a)
	plan = planOf(c.snapshot(b), b)
	if warns(plan, sharesLabel) {
		c.failf("got %q, want no warning for a restore that changes nothing", plan.Kept.Lines)
	}
}
