//go:build lifecycle

package lifecycletest

import (
	"slices"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// contextNames are few, so that the name of a deleted context is soon reused.
var contextNames = []string{"orders", "patients"}

// algorithms cover a key that is derived from the master key and one that is stored encrypted under it.
var algorithms = []string{"AES-256-GCM", "X25519MLKEM768+AES-256-GCM"}

func encrypt(w *world) {
	c := w.enabledContext()
	var usable bool
	w.admin(c.tenant, "list versions", func(api *client.Client) error {
		versions, err := api.ContextVersions(w.ctx, c.name)
		usable = slices.ContainsFunc(versions, func(v wire.Version) bool { return v.Active && v.State == "active" })
		return err
	})
	if !usable {
		w.rotateContext(c)
	}
	w.encrypt(c)
}

func createContext(w *world) {
	id := contextID{pick(w, tenants), pick(w, contextNames)}
	if c := w.model.context(id); c != nil {
		unused := func(name string) bool { return w.model.context(contextID{id.tenant, name}) == nil }
		id.name = find(contextNames, unused)
		if id.name == "" {
			w.deleteContext(c)
			id = c.contextID
		}
	}
	w.createContext(id)
}

func rotateContext(w *world)  { w.rotateContext(w.enabledContext()) }
func disableContext(w *world) { w.setDisabled(w.enabledContext(), true) }

// rotateNamedKey creates or rotates the named key of a context, and encrypts with it. A full HSM protects the key.
func rotateNamedKey(w *world) {
	c := w.enabledContext()
	key := wire.CreateKeyRequest{Name: c.namedKey(), Context: c.name, Algorithm: "AES-256-GCM", Protection: "hsm"}
	if w.deriveOnly {
		key.Algorithm, key.Protection = "HPKE-MLKEM768X25519-SHA256-AES256GCM", "host"
	}
	w.createOrRotate(c, key)
	w.encryptWithKey(c, key.Name)
}

func (w *world) createOrRotate(c *keyContext, key wire.CreateKeyRequest) {
	w.admin(c.tenant, "rotate "+key.Name, func(api *client.Client) error {
		_, err := api.RotateKey(w.ctx, key.Name)
		if hasCode(err, "not-found") {
			_, err = api.CreateKey(w.ctx, key)
		}
		return retryConflict(err)
	})
}

func (w *world) encryptWithKey(c *keyContext, key string) {
	w.storeSample(c, func(api *client.Client, plaintext []byte) (string, []byte, error) {
		response, err := api.EncryptWithKey(w.ctx, wire.KeyEncryptRequest{Key: key, Plaintext: plaintext})
		return response.KeyID, response.Ciphertext, err
	})
}

func enableContext(w *world) {
	disabled := func(c *keyContext) bool { return c.disabled }
	if find(w.model.contexts, disabled) == nil {
		disableContext(w)
	}
	w.setDisabled(pick(w, filter(w.model.contexts, disabled)), false)
}

func scheduleDestruction(w *world) { w.scheduleDestruction(w.liveVersion(), 30) }

func cancelDestruction(w *world) {
	if len(w.model.versionsIn(scheduled)) == 0 {
		scheduleDestruction(w)
	}
	w.cancelDestruction(pick(w, w.model.versionsIn(scheduled)))
}

func destroyVersion(w *world) {
	w.destroySecret()
	w.destroy([]*version{w.liveVersion()})
}

func deleteContext(w *world) {
	if len(w.model.contexts) == 0 {
		createContext(w)
	}
	c := pick(w, w.model.contexts)
	w.deleteContext(c)
	if w.oneIn(2) {
		w.createContext(c.contextID)
	}
}

// enabledContext picks an enabled context, creating one if necessary.
func (w *world) enabledContext() *keyContext {
	enabled := func(c *keyContext) bool { return !c.disabled }
	if find(w.model.contexts, enabled) == nil {
		createContext(w)
	}
	return pick(w, filter(w.model.contexts, enabled))
}

// liveVersion picks a live version, creating one if necessary.
func (w *world) liveVersion() *version {
	if len(w.model.versionsIn(live)) == 0 {
		rotateContext(w)
	}
	return pick(w, w.model.versionsIn(live))
}

// encrypt stores a sample under the active version of a context, and writes a secret in its tenant.
func (w *world) encrypt(c *keyContext) {
	w.storeSample(c, func(api *client.Client, plaintext []byte) (string, []byte, error) {
		response, err := api.Encrypt(w.ctx, wire.EncryptRequest{Context: c.name, Plaintext: plaintext})
		return response.KeyID, response.Ciphertext, err
	})
	w.writeSecret(w.entryNode(), c.tenant)
}

type encrypter func(api *client.Client, plaintext []byte) (keyID string, ciphertext []byte, err error)

func (w *world) storeSample(c *keyContext, encrypt encrypter) {
	n, plaintext := pick(w, w.running()), []byte(w.uniqueName("message"))
	w.awaitApplied(n, c.tenant)
	w.eventually("encrypt in "+c.String(), func() error {
		keyID, ciphertext, err := encrypt(w.application(n, c.tenant), plaintext)
		if err == nil {
			w.note("encrypt with %s of %v on %s", keyID, c, n.name)
			w.samples[keyID] = append(w.samples[keyID], sample{plaintext, ciphertext})
		}
		return err
	})
	w.adoptVersions(w.observe())
}

func (w *world) createContext(id contextID) {
	request := wire.CreateContextRequest{Name: id.name, Algorithm: pick(w, algorithms)}
	w.note("create %v with %s", id, request.Algorithm)
	w.admin(id.tenant, "create "+id.String(), func(c *client.Client) error {
		return ignore(errOf(c.CreateContext(w.ctx, request)), "conflict")
	})
	w.serial++
	c := &keyContext{contextID: id, born: w.serial}
	w.model.contexts = append(w.model.contexts, c)
	delete(w.appTokens, id.tenant) // the application has no grant for the new context
	w.encrypt(c)
}

func (w *world) rotateContext(c *keyContext) {
	w.note("rotate %v", c)
	w.admin(c.tenant, "rotate "+c.String(), func(api *client.Client) error {
		return retryConflict(errOf(api.Rotate(w.ctx, c.name))) // an automatic rotation may be first
	})
	w.encrypt(c)
}

func (w *world) setDisabled(c *keyContext, disabled bool) {
	if c.disabled == disabled {
		return
	}
	what, set := "enable "+c.String(), (*client.Client).EnableContext
	if disabled {
		what, set = "disable "+c.String(), (*client.Client).DisableContext
	}
	w.note("%s", what)
	w.admin(c.tenant, what, func(api *client.Client) error { return errOf(set(api, w.ctx, c.name)) })
	c.disabled, c.rolledBack = disabled, false
}

func (w *world) scheduleDestruction(v *version, days int) {
	w.note("destroy %v in %d days", v, days)
	w.admin(v.context.tenant, "destroy "+v.String(), func(c *client.Client) error {
		current, err := c.Version(w.ctx, v.id)
		if err == nil && current.State == "active" {
			current, err = c.DeactivateVersion(w.ctx, v.id, "test")
		}
		if err != nil || stateOf(current) != live {
			return err
		}
		return errOf(c.DestroyVersion(w.ctx, v.id, wire.DestroyRequest{Reason: "test", WaitDays: &days, Force: true}))
	})
	v.state, v.active = scheduled, false
}

func (w *world) cancelDestruction(v *version) {
	w.note("cancel the destruction of %v", v)
	w.admin(v.context.tenant, "cancel the destruction of "+v.String(), func(c *client.Client) error {
		return ignore(errOf(c.CancelDestruction(w.ctx, v.id, "test")), "conflict")
	})
	v.state = live
}

// destroy destroys versions without a waiting period.
func (w *world) destroy(versions []*version) {
	for _, v := range versions {
		if v.state == scheduled {
			w.cancelDestruction(v)
		}
		if v.state == live {
			w.scheduleDestruction(v, 0)
		}
	}
	for _, v := range versions {
		if v.state == destroyed {
			continue
		}
		w.admin(v.context.tenant, v.String()+" is destroyed", func(c *client.Client) error {
			current, err := c.Version(w.ctx, v.id)
			if err == nil && stateOf(current) != destroyed {
				return pending("it is %s", stateOf(current))
			}
			return err
		})
		v.state = destroyed
	}
}

// deleteContext destroys the versions of a context, deletes the applications that use contexts, and deletes the context.
func (w *world) deleteContext(c *keyContext) {
	w.setDisabled(c, true)
	w.awaitRound() // an automatic rotation may be in progress
	w.adoptVersions(w.observe())
	w.destroy(filter(w.model.versions, func(v *version) bool { return v.context == c.contextID }))
	w.note("delete %v", c)
	w.admin(c.tenant, "delete "+c.String(), func(api *client.Client) error {
		applications, err := api.Applications(w.ctx)
		if err != nil {
			return err
		}
		for _, a := range filter(applications, func(a wire.Application) bool { return len(a.Grants) > 0 }) {
			if err := api.DeleteApplication(w.ctx, a.ID); err != nil {
				return err
			}
		}
		return ignore(api.DeleteContext(w.ctx, c.name), "not-found")
	})
	delete(w.appTokens, c.tenant)
	w.model.contexts = filter(w.model.contexts, func(other *keyContext) bool { return other != c })
}
