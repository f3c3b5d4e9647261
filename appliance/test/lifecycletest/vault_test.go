//go:build lifecycle

package lifecycletest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// Each tenant has one stored secret and one transit key, which are used through the Vault-compatible API. They have no
// operations of their own, which would make a run longer: encrypting also writes a secret, and destroying a key version
// also destroys a secret version.
const (
	secretStore = "kv"
	secretPath  = "shop/db"
	transitKey  = "transit-key"
)

// secretVersion is a version of a tenant's secret. The test also encrypts the value with the tenant's transit key.
type secretVersion struct {
	tenant     string
	number     uint32
	value      []byte
	ciphertext string
	destroyed  bool
}

func (s *secretVersion) String() string {
	return fmt.Sprintf("version %d of the secret of %s", s.number, s.tenant)
}

// vaultData holds the response fields that the test uses.
type vaultData struct {
	Ciphertext string `json:"ciphertext"`
	HMAC       string `json:"hmac"`
	Plaintext  []byte `json:"plaintext"`
	Version    uint32 `json:"version"`
	Metadata   struct {
		Version uint32 `json:"version"`
	} `json:"metadata"`
	Data struct {
		Value []byte `json:"value"`
	} `json:"data"`
}

// vault sends a GET request, or a POST request if there is a body, as the tenant's application.
func (w *world) vault(n *node, tenant, path string, body map[string]any) (vaultData, error) {
	w.application(n, tenant)
	return w.vaultAs(n, w.appTokens[tenant], path, body)
}

func (w *world) vaultAs(n *node, token, path string, body map[string]any) (vaultData, error) {
	method, encoded := http.MethodGet, []byte(nil)
	if body != nil {
		var err error
		encoded, err = json.Marshal(body)
		w.must(err)
		method = http.MethodPost
	}
	return w.vaultRequest(n, token, method, path, encoded)
}

func (w *world) vaultRequest(n *node, token, method, path string, encoded []byte) (vaultData, error) {
	request, err := http.NewRequestWithContext(w.ctx, method, "https://"+n.api+"/v1/"+path, bytes.NewReader(encoded))
	w.must(err)
	request.Header.Set("X-Vault-Token", token)
	response, err := n.http.Do(request)
	if err != nil {
		return vaultData{}, pending("%v", err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return vaultData{}, pending("%v", err)
	}
	if method == http.MethodDelete && response.StatusCode == http.StatusNoContent {
		return vaultData{}, nil
	}
	if status := response.StatusCode; status != http.StatusOK {
		return vaultData{}, &client.Error{Status: status, Detail: string(text), Retryable: status == http.StatusTooManyRequests}
	}
	var envelope struct {
		Data vaultData `json:"data"`
	}
	err = json.Unmarshal(text, &envelope)
	return envelope.Data, err
}

// createDeletedKey creates a transit key and deletes it.
func (w *world) createDeletedKey(n *node, tenant, name string) {
	path := "transit/keys/" + name
	w.eventually("create and delete a transit key of "+tenant, func() error {
		if _, err := w.vault(n, tenant, path, map[string]any{}); err != nil {
			return err
		}
		if _, err := w.vault(n, tenant, path+"/config", map[string]any{"deletion_allowed": true}); err != nil {
			return err
		}
		return errOf(w.vaultRequest(n, w.appTokens[tenant], http.MethodDelete, path, nil))
	})
}

func (w *world) createSecretStore(tenant string) {
	w.admin(tenant, "create a secret store", func(c *client.Client) error {
		return ignore(errOf(c.CreateSecretStore(w.ctx, secretStore)), "conflict")
	})
}

// writeSecret adds a version to a tenant's secret. Its number must be the next one, unless a recovery has reserved that.
func (w *world) writeSecret(n *node, tenant string) {
	s, path := &secretVersion{tenant: tenant, value: []byte(w.uniqueName("secret"))}, secretStore+"/data/"+secretPath
	var newest uint32
	for _, earlier := range w.model.secrets {
		if earlier.tenant == tenant {
			newest = max(newest, earlier.number)
		}
	}
	w.eventually("write the secret of "+tenant, func() error {
		data, err := w.vault(n, tenant, path,
			map[string]any{"data": map[string]any{"value": s.value}, "options": map[string]any{"cas": newest}})
		if s.number = data.Version; err == nil || !strings.Contains(err.Error(), "check-and-set") {
			return err
		}
		if data, err = w.vault(n, tenant, path, nil); err != nil { // an earlier attempt may have taken effect
			return err
		}
		s.number = data.Metadata.Version
		return w.checkSecret(n, s)
	})
	w.note("wrote %v on %s", s, n.name)
	if reserved := slices.Contains(w.model.reserved, tenant); s.number <= newest || reserved != (s.number > newest+1) {
		w.t.Fatalf("%v follows version %d; numbers were reserved: %t", s, newest, reserved)
	}
	w.model.reserved = filter(w.model.reserved, func(other string) bool { return other != tenant })
	w.claim(s.String(), string(s.value))
	w.eventually("encrypt with the transit key of "+tenant, func() error {
		data, err := w.vault(n, tenant, "transit/encrypt/"+transitKey, map[string]any{"plaintext": s.value})
		s.ciphertext = data.Ciphertext
		return err
	})
	w.model.secrets = append(w.model.secrets, s)
}

// destroySecret destroys the newest remaining version of any secret, without a waiting period. It is erased in the next
// round of periodic tasks.
func (w *world) destroySecret() {
	for _, s := range slices.Backward(w.model.secrets) {
		if s.destroyed {
			continue
		}
		w.note("destroy %v", s)
		w.admin(s.tenant, "destroy "+s.String(), func(c *client.Client) error {
			request := wire.DestroySecretRequest{Path: secretPath, Versions: []uint32{s.number}, Reason: "test", WaitDays: new(0), Force: true}
			return errOf(c.DestroySecret(w.ctx, secretStore, request))
		})
		s.destroyed = true
		return
	}
}

// checkSecrets verifies that a node returns exactly the secret versions that were not destroyed, and decrypts every
// transit ciphertext.
func (w *world) checkSecrets(n *node) error {
	for _, s := range w.model.secrets {
		if err := w.checkSecret(n, s); err != nil {
			return err
		}
		data, err := w.vault(n, s.tenant, "transit/decrypt/"+transitKey, map[string]any{"ciphertext": s.ciphertext})
		if err != nil {
			return fmt.Errorf("the transit ciphertext of %v does not decrypt: %w", s, err)
		}
		if !bytes.Equal(data.Plaintext, s.value) {
			return fmt.Errorf("the transit ciphertext of %v decrypts to the wrong plaintext", s)
		}
	}
	return nil
}

func (w *world) checkSecret(n *node, s *secretVersion) error {
	data, err := w.vault(n, s.tenant, fmt.Sprintf("%s/data/%s?version=%d", secretStore, secretPath, s.number), nil)
	rejection, rejected := errors.AsType[*client.Error](err)
	switch {
	case s.destroyed && rejected && rejection.Status == http.StatusNotFound:
		return nil
	case err != nil:
		return fmt.Errorf("read %v: %w", s, err)
	case s.destroyed:
		return fmt.Errorf("%v is readable, but was destroyed", s)
	case !bytes.Equal(data.Data.Value, s.value):
		return fmt.Errorf("%v has the wrong value", s)
	}
	return nil
}
