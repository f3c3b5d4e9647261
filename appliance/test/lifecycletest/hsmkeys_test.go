//go:build lifecycle

package lifecycletest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/miekg/pkcs11"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// rotateResidentKey creates or rotates the resident key of a context, and encrypts with it.
func rotateResidentKey(w *world) { w.rotateResidentKey(w.enabledContext()) }

func destroyResidentKey(w *world) {
	isLive := func(v *version) bool { return v.object != "" && v.state == live }
	if find(w.model.versions, isLive) == nil {
		rotateResidentKey(w)
	}
	w.destroy([]*version{pick(w, filter(w.model.versions, isLive))})
}

func (w *world) rotateResidentKey(c *keyContext) {
	key := wire.CreateKeyRequest{Name: c.residentKey(), Context: c.name, Algorithm: "AES-256-GCM", Protection: "hsm"}
	n := w.running()[0]
	before := w.hsmObjects(n)
	w.createOrRotate(c, key)
	created := filter(w.hsmObjects(n), func(path string) bool { return !slices.Contains(before, path) })
	v := find(w.observe().versions, func(v *version) bool { return v.key == key.Name && w.model.version(v.id) == nil })
	if len(created) != 1 || v == nil {
		w.t.Fatalf("%s has the new version %v and the new HSM objects %v, want one each", key.Name, v, created)
	}
	v.object, v.site = filepath.Base(created[0]), w.site
	w.addVersions(v)
	w.encryptWithKey(c, key.Name)
}

// hasObject reports whether the HSM of a node has the object of a resident key version.
func (w *world) hasObject(n *node, v *version) bool {
	return slices.ContainsFunc(w.hsmObjects(n), func(path string) bool { return filepath.Base(path) == v.object })
}

// markLostKeys records which resident keys the HSM of a restored site lacks. The restore must have named them.
func (w *world) markLostKeys(n *node, report string) {
	for _, v := range w.model.versions {
		if v.lost = v.object != "" && !w.hasObject(n, v); v.lost && v.state == live {
			w.note("%v is lost with its HSM", v)
			if !strings.Contains(report, v.key) {
				w.t.Fatalf("the restore did not report the missing resident key %s:\n%s", v.key, report)
			}
		}
	}
}

// checkResidentKeys verifies that the object of a resident key version is deleted if and only if the version is
// destroyed. A restored site is another cluster, which leaves the objects of its predecessor in place.
func (w *world) checkResidentKeys() {
	for _, n := range w.running() {
		for _, v := range w.model.versions {
			switch {
			case v.object == "" || v.lost:
			case v.state != destroyed && !w.hasObject(n, v):
				w.t.Fatalf("the HSM object of %v was deleted, but the version is %s", v, v.state)
			case v.state == destroyed && v.site == w.site:
				w.eventually("the HSM object of "+v.String()+" is deleted", func() error {
					if w.hasObject(n, v) {
						return pending("on %s", n.name)
					}
					return nil
				})
			}
		}
	}
}

const (
	storeName = "pki"
	storePIN  = "27182818"
	storeKeys = 4 // a run adopts at most twice the weight of the operation
)

// keyStore creates a SoftHSM2 token with key pairs to adopt. Each node gets its own copy, because SoftHSM2 does not
// tolerate concurrent logins.
var keyStore = sync.OnceValues(func() (*softhsm.Store, error) {
	library, err := softhsm.Library()
	if err != nil {
		return nil, err
	}
	store, err := softhsm.Create(filepath.Join(sharedDir, "store"))
	if err != nil {
		return nil, err
	}
	c := hsm.Config{Module: library, Env: store.Env(), TokenLabel: storeName, PIN: sensitive.New([]byte(storePIN))}
	if err := hsm.InitTokenWith(c, sensitive.New([]byte(storePIN))); err != nil {
		return nil, err
	}
	return store, withSoftHSM(store.Conf(), storePIN, func(module *pkcs11.Ctx, session pkcs11.SessionHandle) (err error) {
		attr, p256 := pkcs11.NewAttribute, []byte{6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7}
		for i := 0; i < storeKeys && err == nil; i++ {
			label := fmt.Sprint("ca-", i)
			both := []*pkcs11.Attribute{attr(pkcs11.CKA_TOKEN, true), attr(pkcs11.CKA_LABEL, label), attr(pkcs11.CKA_ID, label)}
			_, _, err = module.GenerateKeyPair(session, []*pkcs11.Mechanism{pkcs11.NewMechanism(pkcs11.CKM_EC_KEY_PAIR_GEN, nil)},
				append(slices.Clone(both), attr(pkcs11.CKA_EC_PARAMS, p256)), append(both, attr(pkcs11.CKA_SIGN, true)))
		}
		return err
	})
})

// storeConfig gives a node a copy of the key store and returns the entry for hsm.stores.
func (w *world) storeConfig(n *node, library string) string {
	original, err := keyStore()
	w.must(err)
	host := filepath.Dir(n.dir)
	n.store, err = softhsm.Create(filepath.Join(host, "store"))
	w.must(err)
	w.must(os.CopyFS(n.store.Tokens(), os.DirFS(original.Tokens())))
	w.must(n.store.Sync()) // keeps a copy of the token file, which a kill during a login can truncate
	pin := filepath.Join(host, "store.pin")
	w.must(os.WriteFile(pin, []byte(storePIN), 0o600))
	return fmt.Sprintf("{name: %s, module: %q, token: 'pkcs11:token=%[1]s', pin_file: %[3]q, tenants: [%s], env: [%q]}",
		storeName, library, pin, operatorTenant, n.store.Env()[0])
}

// adoptKey adopts the next key pair of the store as a new version of the adopted key of a context.
func adoptKey(w *world) {
	usable := func(c *keyContext) bool { return c.tenant == operatorTenant }
	if find(w.model.contexts, usable) == nil {
		w.createContext(contextID{operatorTenant, pick(w, contextNames)})
	}
	c := pick(w, filter(w.model.contexts, usable))
	w.setDisabled(c, false)
	request := wire.AdoptKeyRequest{
		Name: c.adoptedKey(), Context: c.name, Algorithm: "ECDSA-P256", Store: storeName,
		Label: fmt.Sprint("ca-", w.executed["adopt key"]), Reason: "test",
	}
	w.note("adopt %s as %s", request.Label, request.Name)
	isNew := func(v *version) bool { return v.key == request.Name && w.model.version(v.id) == nil }
	w.operator("adopt "+request.Label, func(api *client.Client) error {
		if find(w.observe().versions, isNew) != nil {
			return nil
		}
		return retryConflict(errOf(api.AdoptKey(w.ctx, request))) // a node may still be connecting to the store
	})
	if find(w.observe().versions, isNew) == nil {
		w.t.Fatalf("%s has no new version", request.Name)
	}
}

// checkAdoptedKeys verifies that the stores keep all their key pairs, that active adopted versions sign on every node,
// and that destroyed ones do not.
func (w *world) checkAdoptedKeys() {
	for _, n := range w.running() {
		objects, err := filepath.Glob(filepath.Join(n.store.Tokens(), "*", "*-*.object"))
		if w.must(err); len(objects) != 2*storeKeys {
			w.t.Fatalf("the key store of %s has %d objects, want %d", n.name, len(objects), 2*storeKeys)
		}
		for _, v := range w.model.versions {
			if v.key == v.context.adoptedKey() && w.model.context(v.context) != nil {
				w.awaitApplied(n, v.context.tenant)
				w.eventually(n.name+" signs with "+v.String(), func() error { return w.checkSignature(n, v) })
			}
		}
	}
}

func (w *world) checkSignature(n *node, v *version) error {
	c, request := w.application(n, v.context.tenant), wire.SignRequest{Key: v.key, Message: []byte("message")}
	signed, err := c.Sign(w.ctx, request)
	switch want := v.active && w.model.decrypts(v); {
	case !want && err == nil && signed.KeyID == v.id:
		return fmt.Errorf("it signs, but the version is %s, inactive or disabled", v.state)
	case !want:
		return ignore(err, "key-state", "forbidden", "not-found")
	case err != nil:
		return err
	case signed.KeyID != v.id:
		return fmt.Errorf("version %s signs instead", signed.KeyID)
	}
	verified, err := c.Verify(w.ctx, wire.VerifyRequest{SignRequest: request, Signature: signed.Signature})
	if err == nil && !verified.Valid {
		return fmt.Errorf("the signature %x is invalid", signed.Signature)
	}
	return err
}
