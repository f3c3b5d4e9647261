package secrets

import (
	"context"
	"fmt"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/usecase"
)

// This file has the steps that package kmipobjects shares, because a KMIP object is a stored secret too.

// Encrypt makes data the value of a version whose identifying fields are already set.
func (c Config) Encrypt(ctx context.Context, v *entity.SecretVersion, data []byte) (err error) {
	v.Size = len(data)
	v.Sealed, err = c.Keyring.SealSecret(ctx, v, data)
	return err
}

// Decrypt returns the value of a version.
func (c Config) Decrypt(ctx context.Context, v *entity.SecretVersion) (sensitive.Bytes, error) {
	return c.Keyring.UnsealSecret(ctx, v)
}

// limitKey is the name under which a store counts as a context for rate limits and decryption budgets. No context name
// contains a slash.
func limitKey(store string) string { return store + "/" }

// Charge counts an application's request against a store's rate limit.
func Charge(base *usecase.Base, c *usecase.Call, store string) error {
	return base.ChargeContext(c, limitKey(store), 1)
}

// SpendBudget counts one value of the given size against an application's decryption budget in a store.
func SpendBudget(base *usecase.Base, c *usecase.Call, tenant usecase.TenantView, store string, size int) error {
	return base.SpendBudget(c, limitKey(store), usecase.BudgetOf(tenant.Record(), entity.Grant{}), 1, size)
}

// NeedsApproval reports whether the tenant's destructions are under dual control. Applications cannot request those.
func NeedsApproval(tenant usecase.TenantView) bool {
	return tenant.Record().EffectiveSettings().Approvers(entity.ActionDestroyKey) > 0
}

// CheckSize rejects a new secret value or KMIP object that exceeds the cluster's limit. Stored values are never
// checked, so the limit can be lowered. The error omits the size, which after a patch would reveal a length to a mere
// writer.
func CheckSize(base *usecase.Base, size int) error {
	limit := base.Store.View().ClusterSettings().SecretLimit()
	if size <= limit {
		return nil
	}
	detail := fmt.Sprintf("the value is larger than %d bytes (%s); split it", limit, entity.SecretBytesSetting)
	if limit < entity.MaxSecretBytes {
		detail += fmt.Sprintf(", or ask an operator to raise that cluster setting, up to %d", entity.MaxSecretBytes)
	}
	return fault.New(fault.TooLarge, op, detail)
}
