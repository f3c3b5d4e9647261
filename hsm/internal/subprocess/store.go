package subprocess

import (
	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/internal/keystore"
)

// OpenStore calls keystore.Open in the helper process. It must precede FindKeyPair and ExamineKey, and no other
// call may be running.
func (c *Client) OpenStore(slot uint) error {
	_, err := c.call(&request{call: callOpenStore, data: []byte(c.config.Module), slot: slot})
	return err
}

// FindKeyPair calls keystore.Store.Find.
func (c *Client) FindKeyPair(id, label []byte) (matches int, public []byte, err error) {
	a, err := c.call(&request{call: callStoreFind, data: id, label: label})
	return int(a.public), a.data, err // #nosec G115 -- a small count
}

// ExamineKey calls keystore.Store.Examine.
func (c *Client) ExamineKey(label, message []byte, template []*pkcs11.Attribute) ([]byte, []*pkcs11.Attribute, error) {
	a, err := c.call(&request{call: callStoreExamine, label: label, data: message, template: template})
	return a.data, a.template, err
}

// dispatchStore handles the store calls in the helper process.
func (s *server) dispatchStore(r *request, a *reply) (err error) {
	store := s.store.Load()
	switch {
	case r.call == callOpenStore:
		store, err = keystore.Open(s.module, string(r.data), r.slot)
		s.store.Store(store)
	case store == nil:
		err = pkcs11.Error(pkcs11.CKR_CRYPTOKI_NOT_INITIALIZED)
	case r.call == callStoreExamine:
		a.data, a.template, err = store.Examine(r.label, r.data, r.template)
	default:
		var matches int
		matches, a.data, err = store.Find(r.data, r.label)
		a.public = pkcs11.ObjectHandle(matches) // #nosec G115 -- a count
	}
	return err
}
