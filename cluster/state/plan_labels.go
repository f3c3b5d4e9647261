package state

import (
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/record/keys"
)

// PKCS#11 clients find keys by label or ID, and use any match. A restore changes neither to resolve a conflict. Instead,
// Difference lists the lost ones, which applications then cannot reuse, and the plan names the keys that share one anyway.

// signingName is a label or ID in a context; see keys.ObjectLabel.Names.
type signingName struct{ tenant, context, name string }

// labelUse says that an object has a label or ID.
type labelUse struct {
	signingName
	object keys.ObjectRef
	listed bool // false for a stopped key version, which clients do not find
}

// labelUses returns the set of the labels and IDs of all keys and certificates.
func (v *View) labelUses() map[labelUse]bool {
	uses := map[labelUse]bool{}
	for _, k := range all[keys.NamedKey](v.txn, tableNamedKeys, indexID) {
		for _, use := range v.labelsOfKey(k) {
			uses[use] = true
		}
	}

	for _, c := range all[keys.Certificate](v.txn, tableCertificates, indexID) {
		label := c.Object
		if followed := v.Tenant(c.Tenant).Version(c.Follows); followed != nil {
			label = followed.ObjectLabel(keys.PrivateKeyObject)
		}

		object := keys.ObjectRef{Class: keys.CertificateObject, ID: c.ID}
		for _, name := range label.Names() {
			uses[labelUse{signingName{c.Tenant, c.Context, name}, object, true}] = true
		}
	}

	return uses
}

// labelsOfKey returns the stored and displayed labels and the IDs of a key's objects, with repetitions.
func (v *View) labelsOfKey(k *keys.NamedKey) (uses []labelUse) {
	unclaimed := func(version *keys.Version) bool { return !k.ClaimsLabels(version) }
	versions := slices.DeleteFunc(v.Tenant(k.Tenant).NamedKeyVersions(k.Name), unclaimed)

	add := func(version *keys.Version, class keys.ObjectClass) {
		object := keys.ObjectRef{Class: class, ID: version.ID}
		stored := version.ObjectLabel(class)
		displayed := keys.DisplayedLabel(version, class, versions)
		for _, name := range append(stored.Names(), displayed.Names()...) {
			uses = append(uses, labelUse{signingName{k.Tenant, k.Context, name}, object, k.HasObjects(version)})
		}
	}

	for _, version := range versions {
		add(version, keys.PrivateKeyObject)
		if version.Objects == nil || !version.Objects.PublicHidden {
			add(version, keys.PublicKeyObject)
		}
	}
	return uses
}

// sharedLabel is a label or ID that several keys have.
type sharedLabel struct {
	signingName
	keys []string // their names, in order
	uses []labelUse
}

func (v *View) sharedLabels() (shared []*sharedLabel) {
	byName := map[signingName]*sharedLabel{}
	for _, k := range all[keys.NamedKey](v.txn, tableNamedKeys, indexID) {
		for _, use := range v.labelsOfKey(k) {
			l := byName[use.signingName]
			if l == nil {
				l = &sharedLabel{signingName: use.signingName, keys: []string{k.Name}}
				byName[use.signingName] = l
				shared = append(shared, l)
			}

			l.uses = append(l.uses, use)
			if l.keys[len(l.keys)-1] != k.Name {
				l.keys = append(l.keys, k.Name)
			}
		}
	}

	return slices.DeleteFunc(shared, func(l *sharedLabel) bool { return len(l.keys) == 1 })
}

// noteSharedLabels warns of the keys that share a label or ID because of the restore.
func (p *planner) noteSharedLabels() {
	if p.emit != nil { // nothing reads the plan of a running restore
		return
	}

	shared := p.result.sharedLabels()
	if len(shared) == 0 {
		return
	}

	here := p.cluster.labelUses()
	there := p.backup.labelUses()
	arrives := func(use labelUse) bool { return !here[use] }
	inBackup := func(use labelUse) bool { return there[use] }
	onlyHere := func(use labelUse) bool { return !there[use] }

	for _, l := range slices.Backward(shared) { // each warning goes first
		lost := slices.IndexFunc(l.uses, arrives)
		mayHaveArrived := p.unseen && slices.ContainsFunc(l.uses, onlyHere) // in an interrupted restore
		if lost < 0 && mayHaveArrived {
			lost = slices.IndexFunc(l.uses, inBackup)
		}

		if lost >= 0 {
			p.warnOfSharedLabel(l, l.uses[lost].object)
		}
	}
}

func (p *planner) warnOfSharedLabel(l *sharedLabel, lost keys.ObjectRef) {
	const maxNames = 10
	tenant := p.result.Tenant(l.tenant)
	key := tenant.NamedKey(tenant.Version(lost.ID).KeyName)

	others := slices.DeleteFunc(slices.Clone(l.keys), func(name string) bool { return name == key.Name })
	if more := len(others) - maxNames; more > 0 {
		others = append(others[:maxNames], fmt.Sprintf("and %d more", more))
	}

	attribute, value, _ := strings.Cut(l.name, " ")
	text := fmt.Sprintf("from the backup shares the PKCS#11 %s %s with %s in context %s, so clients may sign with the "+
		"wrong key; have the application change one key's %[1]s", attribute,
		p.mention(l.tenant, value), p.mention(l.tenant, strings.Join(others, ", ")), p.mention(l.tenant, l.context))
	p.warn(&p.plan.Kept, tablesByName[tableNamedKeys], key, text)
}
