package vault

import "cryptoserve/engine/usecase"

func (a *Adapter) cacheConfig(r *Request) error {
	return a.fixedSetting(r, "size", 0, "the key cache needs no configuration")
}

func (a *Adapter) keysConfig(r *Request) error {
	return a.fixedSetting(r, "disable_upsert", false,
		"a key is created on first use only if the application has the manage permission for it")
}

// fixedSetting serves a setting of a transit mount that always has Vault's default. A write may only repeat that value.
func (a *Adapter) fixedSetting(r *Request, name string, value any, reason string) error {
	r.Body.Reject(name, reason)
	if err := r.Body.Err(); err != nil {
		return err
	}
	// This authorizes and audits the request. The list is lazy, so no key is read.
	if _, err := a.Engine.Transit.ListKeys(r.Context(), r.Call, usecase.Range{}); err != nil {
		return err
	}
	return r.Data(map[string]any{name: value})
}
