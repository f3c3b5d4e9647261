package hsm

import (
	"context"
	"fmt"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/hsm/internal/p11"
)

// MAC computes the MAC of message under the key in blob. name selects HMAC-SHA256, HMAC-SHA384 or HMAC-SHA512
// (FIPS 198-1; 32, 48 or 64 bytes) or AES-CMAC (SP 800-38B; 16 bytes). It returns fault.TooLarge if message exceeds the
// HSM's limit.
func (t *Token) MAC(ctx context.Context, name algs.Name, blob, message []byte) (mac []byte, err error) {
	const op = "hsm.MAC"
	k, err := kindOf(op, name, pkcs11.CKM_SHA256_HMAC, pkcs11.CKM_SHA384_HMAC, pkcs11.CKM_SHA512_HMAC, pkcs11.CKM_AES_CMAC)
	if err != nil {
		return nil, err
	}
	if err := t.checkMessage(op, message); err != nil {
		return nil, err
	}
	err = t.useKey(ctx, op, k, blob, func(s *session, held *cachedKey) error {
		mac, err = t.module.Sign(s.handle, p11.Mechanism{Type: k.mechanism}, held.handle, message)
		if err == nil && len(mac) != k.macBytes() {
			err = fmt.Errorf("the HSM returned a %d-byte MAC, expected %d", len(mac), k.macBytes())
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return mac, nil
}

// macBytes returns the MAC length for this kind.
func (k *keyKind) macBytes() int {
	switch k.mechanism {
	case pkcs11.CKM_SHA256_HMAC:
		return 32
	case pkcs11.CKM_SHA384_HMAC:
		return 48
	case pkcs11.CKM_SHA512_HMAC:
		return 64
	default:
		return 16 // AES-CMAC
	}
}
