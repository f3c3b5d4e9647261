package kmipobjects

import (
	"cmp"
	"context"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/usecase"
)

// LeaseTime is how long a client should use a key before getting it again. Leases are not tracked.
const LeaseTime = time.Hour

// Classes of bits in the usage mask (KMIP 1.4 section 9.1.3.3.1). Export is in neither.
const (
	// usagesThatProtect are Sign, Encrypt, Wrap Key, MAC Generate, Content Commitment, Certificate Sign, CRL Sign,
	// Generate Cryptogram, Translate Encrypt and Translate Wrap.
	usagesThatProtect = usageSign | usageEncrypt | 0x10 | usageMACGenerate | 0x400 | 0x1000 | 0x2000 | 0x4000 | 0x10000 | 0x40000
	// usagesThatProcess may be needed for existing data: Verify, Decrypt, Unwrap Key, MAC Verify, Derive Key, Key
	// Agreement, Validate Cryptogram, Translate Decrypt and Translate Unwrap.
	usagesThatProcess = usageVerify | usageDecrypt | 0x20 | usageMACVerify | 0x200 | 0x800 | 0x8000 | 0x20000 | 0x80000
)

// Intent describes how a client intends to use an object. Zero values are always allowed.
type Intent struct {
	UsageMask uint32
	Lease     time.Duration
}

// CheckObject returns an error unless an object allows the intended use now, by the rules for encryption and decryption.
// The result has the fields of the intent that caused the error.
func (s *Service) CheckObject(ctx context.Context, c *usecase.Call, id string, want Intent) (denied Intent, _ error) {
	r := beginOn(c, rbac.KMIPDescribe, id)
	record, err := s.findCurrent(ctx, c, &r, rbac.KMIPDescribe, id)
	if err == nil {
		denied, err = s.checkIntent(describe(record, s.now()), want)
	}
	return denied, s.base.Finish(c, &r, err)
}

func (s *Service) checkIntent(o Object, want Intent) (denied Intent, err error) {
	if o.Destroyed() {
		return denied, ErrDestroyed
	}
	if want.UsageMask&^o.UsageMask != 0 {
		err = detailed(ErrUsage, "the object's cryptographic usage mask does not include the intended use; use another key")
	}
	if want.UsageMask&usagesThatProtect != 0 {
		err = cmp.Or(err, s.checkProtectionPeriod(o))
	}
	if want.UsageMask&usagesThatProcess != 0 {
		err = cmp.Or(err, s.checkProcessingPeriod(o))
	}
	if err != nil {
		denied.UsageMask = want.UsageMask
	}
	if want.Lease > LeaseTime {
		denied.Lease, err = want.Lease, cmp.Or(err, detailed(ErrUsage, "the lease time exceeds one hour; request a shorter one"))
	}
	return denied, err
}
