package p11

import "github.com/miekg/pkcs11"

// gcmTagBits is the AES-GCM tag length.
const gcmTagBits = 128

// list converts a non-GCM mechanism to the form that miekg/pkcs11 expects.
func (m Mechanism) list() []*pkcs11.Mechanism {
	list, _ := m.listGCM()
	return list
}

// listGCM is like list but also returns the GCM parameters, if any, which the caller must free after the operation.
func (m Mechanism) listGCM() (list []*pkcs11.Mechanism, gcm *pkcs11.GCMParams) {
	var parameters any
	switch {
	case m.GCM != nil:
		gcm = pkcs11.NewGCMParams(m.GCM.Nonce, m.GCM.AAD, gcmTagBits)
		parameters = gcm
	case m.OAEP != nil:
		parameters = m.OAEP
	case m.ECDH != nil:
		parameters = m.ECDH
	case m.Parameter != nil:
		parameters = m.Parameter
	}
	return []*pkcs11.Mechanism{pkcs11.NewMechanism(m.Type, parameters)}, gcm
}
