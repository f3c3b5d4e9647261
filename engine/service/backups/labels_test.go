package backups_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/service/signingobjects"
)

// newSigningSite returns a site whose application manages the signing objects of the contexts "signing" and "other".
func newSigningSite(t *testing.T) *site {
	k := newSite(t)
	spec := applications.ApplicationSpec{Name: "signer"}
	for _, name := range []string{"signing", "other"} {
		k.NewContext(k.Tenant, contexts.ContextSpec{Name: name})
		spec.SigningGrants = append(spec.SigningGrants, entity.SigningGrant{Context: name, MaxKeys: 20})
	}

	var err error
	k.App, err = k.Engine.Applications.CreateApplication(t.Context(), k.Appliance(k.Tenant), spec)
	k.Check(err)
	return k
}

func (k *site) generate(context string, private, public keys.ObjectLabel) (*signingobjects.Object, error) {
	pair, err := k.Engine.SigningObjects.CreateSigningKey(k.T.Context(), k.Call(), signingobjects.KeySpec{
		Context: context, Algorithm: "Ed25519", Protection: keys.Host, Nonce: []byte(rand.Text()[:16]),
		Private: private, Public: public,
	})
	return pair.Private, err
}

func (k *site) storeCertificate(l keys.ObjectLabel) (*signingobjects.Object, error) {
	public, private, err := ed25519.GenerateKey(nil)
	k.Check(err)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	k.Check(err)

	return k.Engine.SigningObjects.StoreCertificate(k.T.Context(), k.Call(), "signing", der, l)
}

func (k *site) relabel(o *signingobjects.Object, l keys.ObjectLabel) error {
	_, err := k.Engine.SigningObjects.LabelSigningObject(k.T.Context(), k.Call(), o.Ref.String(), &l.Label, &l.ID)
	return err
}

func TestLostLabelsAreHeldBack(t *testing.T) {
	t.Parallel()
	k := newSigningSite(t)
	var none keys.ObjectLabel
	label := func(text string) keys.ObjectLabel { return keys.ObjectLabel{Label: text} }
	must := func(o *signingobjects.Object, err error) *signingobjects.Object {
		t.Helper()
		k.Check(err)
		return o
	}

	key := must(k.generate("signing", label("kept"), none))
	renamed := must(k.generate("signing", label("draft"), none))
	replaced := must(k.generate("signing", label("replaced"), none))
	certificate := must(k.storeCertificate(label("kept")))

	backup := k.lose(func() {
		must(k.generate("signing", keys.ObjectLabel{Label: "private", ID: []byte{1}}, label("public")))
		must(k.storeCertificate(label("certificate")))
		k.Check(k.relabel(renamed, label("renamed")))
		k.Check(k.Engine.SigningObjects.DeleteSigningObject(t.Context(), k.Call(), replaced.Ref.String()))
		must(k.generate("signing", label("replaced"), none))

		spec := namedkeys.KeySpec{Name: "named", Context: "signing", Algorithm: "Ed25519", Protection: keys.Host}
		k.Check(testbed.Second(k.Engine.NamedKeys.CreateKey(t.Context(), k.Owner(), spec)))
	})
	k.fork()
	k.wantFinding("backup-unseen-writes", backup)

	for _, l := range []keys.ObjectLabel{
		{ID: []byte{1}}, label("private"), label("public"), label("certificate"), label("renamed"), label("replaced"),
		label("named"),
	} {
		name := l.Names()[0]
		k.wantHeldBack("a private key with "+name, testbed.Second(k.generate("signing", l, none)))
		k.wantHeldBack("a public key with "+name, testbed.Second(k.generate("signing", none, l)))
		k.wantHeldBack("a certificate with "+name, testbed.Second(k.storeCertificate(l)))
		k.wantHeldBack("changing a key to "+name, k.relabel(key, l))
		k.wantHeldBack("changing a certificate to "+name, k.relabel(certificate, l))
	}

	must(k.generate("signing", label("new"), none))
	must(k.generate("other", label("private"), none))
	must(k.storeCertificate(label("kept")))
	k.Check(k.relabel(replaced, keys.ObjectLabel{Label: "replaced", ID: []byte{2}}))

	k.Check(testbed.Second(k.Restore(backup, backups.RestoreSpec{})))
	k.wantFinding("", "")
	must(k.storeCertificate(label("private")))
}
