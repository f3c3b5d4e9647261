//go:build lifecycle

package lifecycletest

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// checkInvariants runs after every step, when no fault is injected.
func (w *world) checkInvariants() {
	w.t.Helper()
	for _, n := range w.running() {
		w.awaitReady(n)
	}
	w.awaitRound()
	w.checkKeyStates()
	w.checkResidentKeys()
	w.checkAdoptedKeys()
	w.checkTenants()
	for _, n := range w.running() {
		for _, check := range []func(*node) error{w.checkSamples, w.checkLookups, w.checkKMIPObjects, w.checkCredentials} {
			w.eventually("check "+n.name, func() error {
				if err := check(n); err != nil {
					return fmt.Errorf("%w; %s", err, w.describe(n))
				}
				return nil
			})
		}
	}
	if len(w.members) > 1 && len(w.running()) == len(w.members) {
		w.checkDigests()
	}
}

// checkDigests verifies that all nodes have the same state. They must all be running.
func (w *world) checkDigests() {
	w.t.Helper()
	w.operator("compare the state digests", func(c *client.Client) error {
		digests, err := c.ClusterDigest(w.ctx)
		switch {
		case err != nil || digests.Agreement == "equal":
			return err
		case digests.Agreement == "unknown":
			return pending("%+v", digests)
		}
		return fmt.Errorf("the nodes have diverged: %+v", digests)
	})
}

// checkNothingIsLost ends a run. It makes every surviving version usable again and restarts the cluster, so that
// neither a disabled context nor a key cache can hide a lost key.
func (w *world) checkNothingIsLost() {
	w.t.Helper()
	w.startAll()
	for _, c := range w.model.contexts {
		w.setDisabled(c, false)
	}
	for _, v := range w.model.versionsIn(scheduled) {
		w.cancelDestruction(v)
	}
	w.halt(syscall.SIGKILL, w.members...)
	w.startAll()
	w.checkInvariants()
}

// panicked matches a fatal panic, and a recovered one in a log record.
var panicked = regexp.MustCompile(`(?i)\bpanic|fatal error:`)

// checkNoCrash verifies that no process has panicked and no node has exited on its own.
func (w *world) checkNoCrash() {
	w.t.Helper()
	for _, n := range w.hosts {
		exited := n.server != nil && !n.server.mayExit && n.server.Exited()
		for _, p := range n.processes {
			text := p.unscanned()
			if at := panicked.FindStringIndex(text); at != nil {
				text = text[strings.LastIndexByte(text[:at[0]], '\n')+1:]
				w.t.Fatalf("%s panicked:\n%.2000s", n.name, text)
			}
		}
		if exited {
			w.t.Fatalf("%s exited unexpectedly: %v", n.name, n.server.Wait())
		}
	}
}

// checkKeyStates compares the contexts and key versions of the cluster with the model.
func (w *world) checkKeyStates() {
	w.t.Helper()
	actual := w.observe()
	for _, c := range w.model.contexts {
		if got := actual.context(c.contextID); got == nil || got.disabled != c.disabled {
			w.t.Fatalf("context %v is missing or has the wrong status (expected disabled: %t)", c, c.disabled)
		}
	}
	for _, c := range actual.contexts {
		if w.model.context(c.contextID) == nil {
			w.t.Fatalf("the deleted context %v has returned", c)
		}
	}
	w.adoptVersions(actual)
	for _, want := range w.model.versions {
		got := actual.version(want.id)
		switch {
		case got == nil && want.state != destroyed:
			w.t.Fatalf("key version %v is lost, want %s", want, want.state)
		case got != nil && got.state != want.state:
			w.t.Fatalf("key version %v is %s, want %s", want, got.state, want.state)
		case got != nil && got.active != want.active:
			w.t.Fatalf("key version %v has active = %t, want %t", want, got.active, want.active)
		}
	}
}

// checkSamples verifies that a node decrypts exactly the samples that the model allows.
func (w *world) checkSamples(n *node) error {
	for _, v := range w.model.versions {
		for _, s := range w.samples[v.id] {
			plaintext, err := w.decrypt(n, v, s.ciphertext)
			switch want := w.model.decrypts(v); {
			case want && err != nil:
				return fmt.Errorf("data of key version %v does not decrypt: %w", v, err)
			case want && !bytes.Equal(plaintext, s.plaintext):
				return fmt.Errorf("data of key version %v decrypts to the wrong plaintext", v)
			case !want && err == nil:
				return fmt.Errorf("data of key version %v decrypts, but the version is %s or disabled", v, v.state)
			case !want && !hasCode(err, "decrypt-failed", "key-state", "forbidden", "not-found"):
				return fmt.Errorf("data of key version %v is rejected for the wrong reason: %w", v, err)
			}
		}
	}
	return w.checkSecrets(n)
}

func (w *world) decrypt(n *node, v *version, ciphertext []byte) ([]byte, error) {
	c := w.application(n, v.context.tenant)
	if v.key != "" {
		request := wire.KeyDecryptRequest{Key: v.key, KeyID: v.id, Ciphertext: ciphertext}
		response, err := c.DecryptWithKey(w.ctx, request)
		return response.Plaintext, err
	}
	response, err := c.Decrypt(w.ctx, wire.DecryptRequest{Context: v.context.name, Ciphertext: ciphertext})
	return response.Plaintext, err
}

// reportsFault returns nil if a node is not operational and blames its HSM or a master key.
func (w *world) reportsFault(n *node) error {
	state, err := n.client.State(w.ctx)
	if err != nil {
		return err
	}
	blamed := slices.ContainsFunc(state.Reasons, func(r wire.Reason) bool {
		if r.Code == "hsm-key-unusable" { // lasts as long as a resident key is lost, whether or not the HSM works
			return false
		}
		return strings.HasPrefix(r.Code, "hsm-") || strings.HasPrefix(r.Code, "master-key-")
	})
	if state.State == wire.StateOperational || !blamed {
		return pending("status of %s is %s %v", n.name, state.State, state.Reasons)
	}
	return nil
}

// observe reads the key state of the cluster, without the predefined contexts.
func (w *world) observe() *model {
	w.t.Helper()
	actual := &model{}
	for _, tenant := range tenants {
		var contexts []wire.Context
		w.admin(tenant, "list contexts", func(c *client.Client) (err error) {
			contexts, err = c.Contexts(w.ctx)
			return err
		})
		for _, found := range contexts {
			if !slices.Contains(contextNames, found.Name) {
				continue
			}
			id := contextID{tenant, found.Name}
			actual.contexts = append(actual.contexts, &keyContext{contextID: id, disabled: found.Status == "disabled"})
			var versions []wire.Version
			w.admin(tenant, "list versions", func(c *client.Client) (err error) {
				versions, err = c.ContextVersions(w.ctx, id.name)
				for _, key := range []string{id.namedKey(), id.residentKey(), id.adoptedKey()} {
					named, namedErr := c.KeyVersions(w.ctx, key)
					versions, err = append(versions, named...), cmp.Or(err, ignore(namedErr, "not-found"))
				}
				return err
			})
			for _, v := range versions {
				actual.versions = append(actual.versions, &version{
					id: v.KeyID, context: id, key: v.Key, number: v.Version, state: stateOf(v),
					active: v.Active && v.State == "active",
				})
			}
		}
	}
	return actual
}

func stateOf(v wire.Version) versionState {
	switch {
	case v.State == "destroyed":
		return destroyed
	case v.DestroyAt != "":
		return scheduled
	}
	return live
}

// adoptVersions adds new versions to the model. The cluster also creates versions on its own, after a master key
// rotation with RotateKeys.
func (w *world) adoptVersions(actual *model) {
	added := filter(actual.versions, func(v *version) bool { return w.model.version(v.id) == nil })
	for _, v := range added {
		v.state, v.generation = live, activeGeneration(w.masterKeys(), v.context.tenant)
	}
	w.addVersions(added...)
}

// addVersions adds versions to the model, where they supersede the active versions of their keys.
func (w *world) addVersions(added ...*version) {
	for _, v := range added {
		for _, old := range filter(w.model.versions, v.sameKey) {
			old.active = false
		}
		w.seenVersions[v.id] = true
		if v.key == "" { // two sites may each create a named key with the same name
			w.claim(fmt.Sprintf("version %d of %v (%d)", v.number, v.context, w.model.context(v.context).born), v.id)
		}
	}
	w.model.versions = append(w.model.versions, added...)
}

// claim verifies that a version number names only one value, on all sites of the run.
func (w *world) claim(number, value string) {
	w.t.Helper()
	if earlier, used := w.claims[number]; used && earlier != value {
		w.t.Fatalf("%s names both %s and %s", number, earlier, value)
	}
	w.claims[number] = value
}
