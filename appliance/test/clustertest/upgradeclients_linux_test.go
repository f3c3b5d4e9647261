//go:build compat

package clustertest

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"cryptoserve/tools/dev/compat"
)

// adapterClients are a client of the Vault-compatible API and a KMIP client, with credentials from the release. In each
// round they write through one node, and read the new data and the first data that they wrote through another.
type adapterClients struct {
	*rollingChange

	vaultToken string
	kmipTLS    *tls.Config
	// Each client's first reads, and the number of its rounds.
	vaultReads, kmipReads   []step
	vaultRounds, kmipRounds int
}

// step sends a request to one node.
type step func(context.Context, *Node) Result

// newAdapterClients lets the clients write their first data, which must be done before any node is upgraded.
func newAdapterClients(r *rollingChange) *adapterClients {
	first := &daemonCluster{dir: r.dirs[0]}
	pair, err := tls.LoadX509KeyPair(filepath.Join(first.dir, "kmip-client.pem"), filepath.Join(first.dir, "kmip-client.key"))
	if err != nil {
		r.Fatal(err)
	}
	c := &adapterClients{
		rollingChange: r, vaultToken: first.read(r.T, "vault.token"),
		kmipTLS: &tls.Config{RootCAs: first.roots(r.T), Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS13},
	}
	c.vaultReads, c.kmipReads = c.vaultRound(r.Context()), c.kmipRound(r.Context())
	return c
}

// load is like rollingChange.load, with the two clients added. Each finishes its round when the load ends, so that it
// has run at least once.
func (c *adapterClients) load(what string) (end func()) {
	endNative := c.rollingChange.load(what)
	ctx, stop := context.WithCancel(c.Context())
	var clients sync.WaitGroup
	for name, round := range map[string]func(context.Context) []step{"Vault": c.vaultRound, "KMIP": c.kmipRound} {
		clients.Go(func() {
			for rounds := 1; ; rounds++ {
				round(c.Context())
				if sleep(ctx, 100*time.Millisecond) != nil { // the pause leaves CPU time for the nodes
					compat.Report(c.T, what, "rounds of "+name+" requests meanwhile", rounds)
					return
				}
			}
		})
	}
	return sync.OnceFunc(func() {
		stop()
		clients.Wait()
		endNative()
	})
}

// run sends each step to the node first, and fails over from there.
func (c *adapterClients) run(ctx context.Context, first int, steps ...step) {
	for _, s := range steps {
		c.retryAcrossNodes(ctx, first, func(n *Node) Result { return s(ctx, n) })
	}
}

// vaultData holds the fields of Vault responses that the client reads.
type vaultData struct {
	Ciphertext, Plaintext string
	Version               int
	Data                  struct{ Value string }
}

// vault returns a step that passes the response data to accept, which reports whether it is correct.
func (c *adapterClients) vault(method, path string, body any, accept func(vaultData) bool) step {
	return func(ctx context.Context, n *Node) Result {
		reply := c.send(ctx, n, method, "/v1/"+path, c.vaultToken, body)
		if response, err := Read[struct{ Data vaultData }](reply); reply.Result().Outcome == OK && (err != nil || !accept(response.Data)) {
			return Result{Outcome: Refused, Detail: WrongPlaintext}
		}
		return reply.Result()
	}
}

// vaultRound encrypts a value and stores it as a secret, and returns the steps that read both.
func (c *adapterClients) vaultRound(ctx context.Context) []step {
	c.vaultRounds++
	round := c.vaultRounds
	value, secret := base64.StdEncoding.EncodeToString(fmt.Append(nil, "round ", round)), fmt.Sprint("secret/data/round-", round)
	var ciphertext string
	c.run(ctx, round,
		c.vault(http.MethodPost, "transit/encrypt/upgraded-transit", map[string]any{"plaintext": value},
			func(d vaultData) bool { ciphertext = d.Ciphertext; return ciphertext != "" }),
		c.vault(http.MethodPost, secret, map[string]any{"data": map[string]any{"value": value}},
			func(d vaultData) bool { return d.Version > 0 }))
	if round%4 == 0 {
		c.run(ctx, round, c.vault(http.MethodPost, "transit/keys/upgraded-transit/rotate", nil, func(vaultData) bool { return true }))
	}
	reads := []step{
		c.vault(http.MethodPost, "transit/decrypt/upgraded-transit", map[string]any{"ciphertext": ciphertext},
			func(d vaultData) bool { return d.Plaintext == value }),
		c.vault(http.MethodGet, secret, nil, func(d vaultData) bool { return d.Data.Value == value }),
	}
	c.run(ctx, round+1, append(reads, c.vaultReads...)...)
	return reads
}

// kmipStep returns a step that passes the response payload to accept, which reports whether it is correct.
func kmipStep[R kmip.OperationPayload](config *tls.Config, operation kmip.OperationPayload, accept func(R) bool) step {
	return func(ctx context.Context, n *Node) Result {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", kmipAddress(n))
		if err != nil {
			return Result{Outcome: Refused, Detail: err.Error()}
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		stream, request := ttlv.NewStream(conn, 0), kmip.NewRequestMessage(kmip.V1_4, operation)
		var response kmip.ResponseMessage
		if err := stream.RoundTrip(&request, &response); err != nil || len(response.BatchItem) != 1 {
			return Result{Outcome: Unknown, Detail: fmt.Sprint("no KMIP response: ", err)}
		}
		if err := response.BatchItem[0].Err(); err != nil {
			return Result{Outcome: Unknown, Detail: err.Error()}
		}
		if payload, ok := response.BatchItem[0].ResponsePayload.(R); !ok || !accept(payload) {
			return Result{Outcome: Refused, Detail: WrongPlaintext}
		}
		return Result{Outcome: OK}
	}
}

// kmipRound creates a key, and returns the step that gets it and requires the same material every time.
func (c *adapterClients) kmipRound(ctx context.Context) []step {
	c.kmipRounds++
	var id string
	c.run(ctx, c.kmipRounds, kmipStep(c.kmipTLS, &payloads.CreateRequestPayload{
		ObjectType: kmip.ObjectTypeSymmetricKey,
		TemplateAttribute: kmip.TemplateAttribute{Attribute: []kmip.Attribute{
			{AttributeName: kmip.AttributeNameCryptographicAlgorithm, AttributeValue: kmip.CryptographicAlgorithmAES},
			{AttributeName: kmip.AttributeNameCryptographicLength, AttributeValue: int32(256)},
		}},
	}, func(r *payloads.CreateResponsePayload) bool { id = r.UniqueIdentifier; return id != "" }))
	var material []byte
	get := kmipStep(c.kmipTLS, &payloads.GetRequestPayload{UniqueIdentifier: id}, func(r *payloads.GetResponsePayload) bool {
		key, err := r.SymmetricKey()
		if material == nil {
			material = key
		}
		return err == nil && len(key) == 32 && bytes.Equal(key, material)
	})
	c.run(ctx, c.kmipRounds, get)
	c.run(ctx, c.kmipRounds+1, append([]step{get}, c.kmipReads...)...)
	return []step{get}
}
