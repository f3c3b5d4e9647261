//go:build availability

package clustertest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

const (
	hsmLossTime     = time.Minute
	rollingRestarts = 5

	// A revocation that takes longer than promptly has waited for a node.
	promptly       = time.Second
	revokingClient = "revoke"
)

// degradedRows are planned restarts, and faults that leave one node running but unable to do its share.
func degradedRows() []availabilityRow {
	return []availabilityRow{
		{name: "hsm-loss", lasts: hsmLossTime, applianceOnly: true, fault: loseHSM, clients: (*site).hsmClients},
		{name: "rolling-restarts", countsRequests: true, fault: restartRepeatedly, clients: (*site).balancedClients},
		{
			name: "revocations-stall", lasts: stallTime, clients: (*site).revokingClients,
			fault: func(t targets) injection { return freeze(dataDisk, t.follower) },
		},
		{
			name: "revocations-full", lasts: stallTime, clients: (*site).revokingClients,
			fault: fillFollower, gradual: true, vaultMayExit: true,
		},
	}
}

// loseHSM checks at the end that the node itself could serve none of the hsmClients.
func loseHSM(t targets) injection {
	n := t.used
	undo := func(ctx context.Context) error {
		unaffected := forEach(t.site.hsmRequests, func(request hsmRequest) error {
			if request.send(ctx, t.site.direct, apiURL(n)) == nil {
				return fmt.Errorf("%s served the client %q without its HSM", n.Name, request.name)
			}
			return nil
		})
		return errors.Join(unaffected, restoreHSM(n.TokenDir))
	}
	return injection{[]*Node{n}, func() error { return removeHSM(n.TokenDir) }, undo}
}

// hsmRequest is a request that no node can serve without its HSM.
type hsmRequest struct {
	name string
	send func(ctx context.Context, caller *Caller, server string) error
}

// hsmClients decrypt with a different key each time, and sign with an HSM-protected key. Each request has a
// client that starts with a connection to the faulty node, and one that opens a connection every time.
func (s *site) hsmClients(b *testing.B, t targets) []*loadClient {
	s.hsmRequests = []hsmRequest{s.uncachedDecryption(b, t.follower), s.hsmSignature(b, t.follower)}

	var clients []*loadClient
	for _, request := range s.hsmRequests {
		caller, release := s.keepAliveCaller(t.used)
		b.Cleanup(caller.Close)

		send := func(ctx context.Context) error { return request.send(ctx, caller, "https://"+s.balancer) }
		noError(b, eventually(b.Context(), func() error { return send(b.Context()) }))
		clients = append(clients, &loadClient{name: request.name, rate: otherRate, send: send, release: release})

		connecting := s.connectingCaller()
		connect := func(ctx context.Context) error { return request.send(ctx, connecting, "https://"+s.balancer) }
		clients = append(clients, &loadClient{name: request.name + "-connect", rate: otherRate, send: connect})
	}
	return clients
}

// uncachedDecryption creates enough keys for the whole fault. Only their creator has cached them.
func (s *site) uncachedDecryption(b *testing.B, creator *Node) hsmRequest {
	const keys = 2 * otherRate * int((hsmLossTime+20*time.Second)/time.Second)

	decryptions := make([]object, keys)
	for i := range decryptions {
		url := fmt.Sprint(apiURL(creator), "/v1/transit/encrypt/uncached-", i)
		reply := s.direct.Do(b.Context(), http.MethodPost, url, s.token, object{"plaintext": "aGk="})
		encrypted, err := Read[struct{ Data object }](reply)
		noError(b, err)
		decryptions[i] = object{"ciphertext": encrypted.Data["ciphertext"]}
	}

	var sent atomic.Int64
	send := func(ctx context.Context, caller *Caller, server string) error {
		i := int(sent.Add(1)) % keys
		return caller.Do(ctx, http.MethodPost, fmt.Sprint(server, "/v1/transit/decrypt/uncached-", i), s.token, decryptions[i]).failure()
	}
	return hsmRequest{"uncached", send}
}

func (s *site) hsmSignature(b *testing.B, creator *Node) hsmRequest {
	c := s.cluster.(*realCluster)
	name := createGrants(b, c, 1)[0]
	key := wire.CreateKeyRequest{Name: "signer", Context: name, Algorithm: "ECDSA-P256", Protection: "hsm"}
	noError(b, c.send(b.Context(), creator, http.MethodPost, "/api/v1/keys", c.Admin, key).failure())

	send := func(ctx context.Context, caller *Caller, server string) error {
		request := wire.SignRequest{Key: key.Name, Message: []byte("message")}
		return caller.Do(ctx, http.MethodPost, server+"/api/v1/crypto/sign", c.right(name).token, request).failure()
	}
	return hsmRequest{"sign", send}
}

// restartRepeatedly waits for the cluster to recover after each restart, as an operator does.
func restartRepeatedly(t targets) injection {
	settle := func(ctx context.Context, _ *Node) error { return t.site.cluster.Settle(ctx) }
	return restartInTurn(slices.Repeat(t.all, rollingRestarts), settle)
}

// balancedClients are the HTTP clients, and one that opens a connection for each decryption.
func (s *site) balancedClients(b *testing.B, _ targets) []*loadClient {
	caller := s.connectingCaller()
	send := func(ctx context.Context) error {
		return caller.Do(ctx, http.MethodPost, "https://"+s.balancer+"/v1/transit/decrypt/orders", s.token, s.decryption).failure()
	}
	return append(s.httpClients(b, nil), &loadClient{name: "connect", rate: decryptRate, send: send})
}

// outOfSpace is what both products log when a database cannot grow. Other files fail earlier, and stop no replication.
const outOfSpace = ".db: no space left"

// fillFollower fills the data disk, and then writes large secrets until the follower has used up the free pages in its
// files.
func fillFollower(t targets) injection {
	const valueBytes, logBytes = 60_000, 1 << 20
	full, s := fillData(t.follower), t.site

	overflow := func() error {
		if strings.Contains(t.follower.Process.LogTail(logBytes), outOfSpace) {
			return nil
		}

		ballast := object{"data": object{"ballast": strings.Repeat("x", valueBytes)}}
		reply := s.direct.Do(context.Background(), http.MethodPost, apiURL(t.leader)+secretPath+rand.Text(), s.token, ballast)
		return errors.Join(fmt.Errorf("%s has not run out of space", t.follower.Name), reply.failure())
	}
	inject := func() error {
		if err := full.inject(); err != nil {
			return err
		}
		return eventually(context.Background(), overflow)
	}
	undo := func(ctx context.Context) error { return errors.Join(full.undo(ctx), t.follower.Process.Launch()) }
	return injection{full.nodes, inject, undo}
}

// revokingClients has one client, which logs in on the leader and revokes its token. A request fails if it waits.
func (s *site) revokingClients(_ *testing.B, t targets) []*loadClient {
	type session struct {
		Token string `json:"client_token"`
	}

	send := func(ctx context.Context) error {
		reply := s.direct.Do(ctx, http.MethodPost, apiURL(t.leader)+"/v1/auth/approle/login", "", s.login)
		login, err := Read[struct{ Auth session }](reply)
		if err != nil {
			return err
		}

		ctx, cancel := context.WithTimeout(ctx, promptly)
		defer cancel()
		return s.direct.Do(ctx, http.MethodPost, apiURL(t.leader)+"/v1/auth/token/revoke-self", login.Auth.Token, object{}).failure()
	}
	return []*loadClient{{name: revokingClient, rate: otherRate, send: send}}
}

// reportWaits reports how long after the start of the fault a revocation was last seen waiting.
func (t *trial) reportWaits(b *testing.B, c *loadClient) {
	var until time.Duration
	for _, f := range c.failures {
		if f.sent.Before(t.ended) {
			until = max(until, f.sent.Sub(t.began)+promptly)
		}
	}
	b.ReportMetric(until.Seconds(), t.name+"-waits-until-s")
}
