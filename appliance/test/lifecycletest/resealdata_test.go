//go:build lifecycle && compat

package lifecycletest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/compat"
)

var (
	payslip            = []byte("a payslip from before the reseal")
	resealedAlgorithms = []string{"AES-128-GCM", "AES-256-GCM", "ChaCha20-Poly1305"}
)

// keptData is something that a client got before a reseal.
type keptData struct {
	name string
	// use makes one attempt to use it on a node. It is safe for concurrent use.
	use func(*node) error

	// For data whose key version the test destroys:
	keyID     string
	destroyed bool
}

func (r *resealing) keep(name string, use func(*node) error) *keptData {
	k := &keptData{name: name, use: use}
	r.kept = append(r.kept, k)
	return k
}

// checkData verifies that all data works on every member, unless its key version was destroyed.
func (r *resealing) checkData(after string) {
	r.t.Helper()
	r.note("check the data after %s", after)
	for _, n := range r.members {
		r.awaitApplied(n, operatorTenant)
		for _, k := range r.kept {
			err := r.retry(func() error { return k.use(n) })
			switch {
			case k.destroyed && !hasCode(err, "key-state", "decrypt-failed"):
				r.t.Fatalf("after %s, %s returns %v for %s, want a destroyed key", after, n.name, err, k.name)
			case !k.destroyed && err != nil:
				r.t.Fatalf("after %s, %s cannot use %s: %v", after, n.name, k.name, err)
			}
		}
	}

	r.operator("read the cluster settings after "+after, checkSetting(r.ctx))
	compat.Report(r.t, "resealed keys of "+compat.Previous, "results after "+after, len(r.kept))
}

// startTraffic uses the data on every member until stop is called. No request is repeated, and none may fail.
func (r *resealing) startTraffic() (stop func()) {
	lasting := filter(r.kept, func(k *keptData) bool { return k.name != wrappedKey(2) })
	running, cancel := context.WithCancel(r.ctx)
	var clients sync.WaitGroup
	var uses atomic.Int64

	for _, n := range r.members {
		clients.Go(func() {
			pace := time.Tick(20 * time.Millisecond)
			for i := 0; running.Err() == nil; i++ {
				k := lasting[i%len(lasting)]
				if err := k.use(n); err != nil && r.ctx.Err() == nil {
					r.t.Errorf("under traffic, %s cannot use %s: %v", n.name, k.name, err)
					return
				}

				uses.Add(1)
				<-pace
			}
		})
	}

	r.t.Cleanup(clients.Wait)
	return func() {
		cancel()
		clients.Wait()
		compat.Report(r.t, "resealed keys of "+compat.Previous, "results used during the reseal", int(uses.Load()))
	}
}

// createData stores a cluster setting, and keeps the results of every kind of key under generations 1 and 2.
func (r *resealing) createData() {
	r.createSecretStore(operatorTenant)
	r.operator("change a cluster setting", func(c *client.Client) error {
		change := wire.ChangeClusterSettingsRequest{Set: map[string]any{"limits.streams": 99}, Confirm: true}
		return errOf(c.ChangeClusterSettings(r.ctx, change))
	})

	r.keepGeneration(1)
	r.rotate()
	r.keepGeneration(2)
}

func checkSetting(ctx context.Context) func(*client.Client) error {
	return func(c *client.Client) error {
		settings, err := c.ClusterSettings(ctx)
		if err != nil {
			return err
		}

		values, err := json.Marshal(settings.Values)
		if err == nil && !bytes.Contains(values, []byte(`streams":99`)) {
			return fmt.Errorf("got %s, want limits.streams = 99", values)
		}
		return err
	}
}

// keepGeneration creates keys under the active generation, and keeps their results.
func (r *resealing) keepGeneration(generation uint32) {
	prefix := fmt.Sprintf("g%d-", generation)
	a := r.newKeeper(prefix)

	for _, algorithm := range resealedAlgorithms {
		for _, format := range []int{3, 4} {
			for _, derivation := range []string{"salted", "deterministic"} {
				name := strings.ToLower(fmt.Sprintf("%s%s-f%d-%s", prefix, algorithm, format, derivation))
				a.keepContext(wire.CreateContextRequest{
					Name: name, Algorithm: algorithm, Format: format, Derivation: derivation,
					AlgorithmPolicy: &wire.AlgorithmPolicy{Enforcement: "enforce", AllowedAlgorithms: resealedAlgorithms},
				})

				if generation == 2 && derivation == "deterministic" {
					r.deterministic = append(r.deterministic, name)
				}
			}
		}
	}

	a.keepContext(wire.CreateContextRequest{Name: prefix + "hybrid", Algorithm: "X25519MLKEM768+AES-256-GCM"})
	a.keepTransit(prefix + "transit")
	a.keepSecret(prefix + "secret")
	if !r.deriveOnly {
		a.keepWrapped(wrappedKey(generation), prefix+"hybrid")
	}
}

// keepVersions keeps a ciphertext of each of many versions of one context. It checks them all as one result.
func (r *resealing) keepVersions(count int) {
	const name = "many-versions"
	a := r.newKeeper(name)
	a.create(wire.CreateContextRequest{Name: name})

	var ciphertexts [][]byte
	for range count {
		ciphertexts = append(ciphertexts, a.encrypted(wire.EncryptRequest{Context: name}).Ciphertext)
		a.rotateKey(name)
	}

	checked := map[*node]int{} // a repeated attempt continues where the last one stopped
	r.keep(name, func(n *node) error {
		for ; checked[n] < count; checked[n]++ {
			if err := a.decrypts(n, name, ciphertexts[checked[n]]); err != nil {
				return err
			}
		}

		delete(checked, n)
		return nil
	})
}

// keepDoomed keeps a ciphertext of a former version of a new context, for destroyData.
func (r *resealing) keepDoomed(name string) *keptData {
	a := r.newKeeper(name)
	a.create(wire.CreateContextRequest{Name: name})
	old := a.encrypted(wire.EncryptRequest{Context: name})
	a.rotateKey(name)

	k := r.keep(name, func(n *node) error { return a.decrypts(n, name, old.Ciphertext) })
	k.keyID = old.KeyID
	return k
}

func (r *resealing) destroyData(k *keptData) {
	r.destroy([]*version{{id: k.keyID, context: contextID{operatorTenant, k.name}, state: live}})
	k.destroyed = true
}

// keeper is an application that may use the contexts and secrets whose names have one prefix.
type keeper struct {
	*resealing
	token string // never expires, and survives every recovery
}

func (r *resealing) newKeeper(prefix string) *keeper {
	a := &keeper{resealing: r}
	r.operator("create an application", func(c *client.Client) error {
		issued, err := c.CreateApplication(r.ctx, wire.CreateApplicationRequest{
			Name:         r.uniqueName("app"),
			PrefixGrants: []wire.PrefixGrant{{Pattern: prefix + "*", Encrypt: true, Decrypt: true, Manage: true, MaxKeys: 2}},
			SecretGrants: []wire.SecretGrant{{Store: secretStore, Path: prefix + "secret", Read: true, Write: true}},
		})
		if err != nil {
			return err
		}

		opaque, err := c.IssueOpaqueToken(r.ctx, issued.Application.ID, wire.IssueOpaqueTokenRequest{})
		a.token = opaque.Token
		return err
	})
	return a
}

func (a *keeper) on(n *node) *client.Client { return n.client.WithToken(client.StaticToken(a.token)) }

func (a *keeper) create(request wire.CreateContextRequest) {
	a.operator("create "+request.Name, func(c *client.Client) error {
		return ignore(errOf(c.CreateContext(a.ctx, request)), "conflict")
	})
}

func (a *keeper) rotateKey(name string) {
	a.operator("rotate "+name, func(c *client.Client) error { return errOf(c.Rotate(a.ctx, name)) })
}

func (a *keeper) encrypted(request wire.EncryptRequest) (response wire.EncryptResponse) {
	request.Plaintext = payslip
	a.eventually("encrypt in "+request.Context, func() (err error) {
		response, err = a.on(a.entryNode()).Encrypt(a.ctx, request)
		return err
	})
	return response
}

func (a *keeper) decrypts(n *node, name string, ciphertext []byte) error {
	response, err := a.on(n).Decrypt(a.ctx, wire.DecryptRequest{Context: name, Ciphertext: ciphertext})
	return wantBytes(response.Plaintext, payslip, err)
}

func wantBytes(got, want []byte, err error) error {
	if err == nil && !bytes.Equal(got, want) {
		return fmt.Errorf("got %.60q, want %.60q", got, want)
	}
	return err
}

// keepContext creates a context, and keeps what a former and the active version have encrypted.
func (a *keeper) keepContext(request wire.CreateContextRequest) {
	name := request.Name
	a.create(request)
	a.keepCiphertext(name+", former version", wire.EncryptRequest{Context: name})
	a.rotateKey(name)
	a.keepCiphertext(name, wire.EncryptRequest{Context: name})

	if request.Format == 4 {
		a.keepStream(name)
		for _, algorithm := range resealedAlgorithms {
			a.keepCiphertext(name+" with "+algorithm, wire.EncryptRequest{Context: name, Algorithm: algorithm})
		}
	}
}

// keepCiphertext keeps a ciphertext. The request that produced it must keep working too.
func (a *keeper) keepCiphertext(name string, request wire.EncryptRequest) {
	old := a.encrypted(request)
	request.Plaintext = payslip
	a.keep(name, func(n *node) error {
		fresh, err := a.on(n).Encrypt(a.ctx, request)
		if err != nil {
			return err
		}
		return cmp.Or(a.decrypts(n, request.Context, old.Ciphertext), a.decrypts(n, request.Context, fresh.Ciphertext))
	})
}

func (a *keeper) keepStream(name string) {
	file := bytes.Repeat(payslip, 3000) // several segments
	encrypt := func(n *node) ([]byte, error) {
		var stream bytes.Buffer
		_, _, err := a.on(n).EncryptTo(a.ctx, &stream, name, nil, bytes.NewReader(file))
		return stream.Bytes(), err
	}
	decrypts := func(n *node, stream []byte) error {
		var got bytes.Buffer
		_, _, err := a.on(n).DecryptTo(a.ctx, &got, name, nil, bytes.NewReader(stream))
		return wantBytes(got.Bytes(), file, err)
	}

	var old []byte
	a.eventually("encrypt a stream in "+name, func() (err error) {
		old, err = encrypt(a.entryNode())
		return err
	})

	a.keep(name+", stream", func(n *node) error {
		fresh, err := encrypt(n)
		if err != nil {
			return err
		}
		return cmp.Or(decrypts(n, old), decrypts(n, fresh))
	})
}

func (a *keeper) vaultResult(path string, body map[string]any) (data vaultData) {
	a.eventually(path, func() (err error) {
		data, err = a.vaultAs(a.entryNode(), a.token, path, body)
		return err
	})
	return data
}

// keepTransit keeps a transit ciphertext, and an HMAC and a convergent ciphertext, which must never change.
func (a *keeper) keepTransit(key string) {
	old := a.vaultResult("transit/encrypt/"+key, map[string]any{"plaintext": payslip})
	a.keep(key, func(n *node) error {
		got, err := a.vaultAs(n, a.token, "transit/decrypt/"+key, map[string]any{"ciphertext": old.Ciphertext})
		return wantBytes(got.Plaintext, payslip, err)
	})

	for path, body := range map[string]map[string]any{
		"transit/hmac/" + key:                    {"input": payslip},
		"transit/encrypt/" + key + "-convergent": {"plaintext": payslip, "context": []byte("pay"), "convergent_encryption": true},
	} {
		first := a.vaultResult(path, body)
		if first.HMAC+first.Ciphertext == "" {
			a.t.Fatalf("%s has returned nothing", path)
		}

		a.keep(path, func(n *node) error {
			got, err := a.vaultAs(n, a.token, path, body)
			return wantBytes([]byte(got.HMAC+got.Ciphertext), []byte(first.HMAC+first.Ciphertext), err)
		})
	}
}

func (a *keeper) keepSecret(name string) {
	path := secretStore + "/data/" + name
	a.vaultResult(path, map[string]any{"data": map[string]any{"value": payslip}})
	a.keep(name, func(n *node) error {
		got, err := a.vaultAs(n, a.token, path, nil)
		return wantBytes(got.Data.Value, payslip, err)
	})
}

func wrappedKey(generation uint32) string { return fmt.Sprintf("g%d-wrapped", generation) }

// keepWrapped keeps a ciphertext of a key that only the HSM can unwrap, and that no reseal can move.
func (a *keeper) keepWrapped(key, contextName string) {
	a.operator("create "+key, func(c *client.Client) error {
		request := wire.CreateKeyRequest{Name: key, Context: contextName, Algorithm: "AES-256-GCM", Protection: "hsm"}
		return ignore(errOf(c.CreateKey(a.ctx, request)), "conflict")
	})

	var old wire.KeyEncryptResponse
	a.eventually("encrypt with "+key, func() (err error) {
		old, err = a.on(a.entryNode()).EncryptWithKey(a.ctx, wire.KeyEncryptRequest{Key: key, Plaintext: payslip})
		return err
	})

	k := a.keep(key, func(n *node) error {
		got, err := a.on(n).DecryptWithKey(a.ctx, wire.KeyDecryptRequest{Key: key, KeyID: old.KeyID, Ciphertext: old.Ciphertext})
		return wantBytes(got.Plaintext, payslip, err)
	})
	k.keyID = old.KeyID
}
