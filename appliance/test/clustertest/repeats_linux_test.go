package clustertest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"cryptoserve/api/wire"
)

// Revocable is a permission that is never granted again. Revoke succeeds for every response that tells the caller that
// the permission is gone, including "unchanged" and "not found".
type Revocable struct {
	Use, Revoke func(context.Context, *Node) Result
}

// repeatRevocations abandons a revocation, repeats it on a random node, and then tries the permission on every node.
func repeatRevocations(ctx context.Context, c *client) {
	lease := c.options.Lease
	for number := 0; c.pause(ctx, 20*time.Millisecond, 100*time.Millisecond); number++ {
		name := c.name("repeated", c.id, number)
		permission, err := c.cluster.NewRevocable(ctx, c.anyNode(), name)
		if err != nil {
			continue
		}
		c.probe(ctx, name, permission.Use)

		// A fault that begins during this pause leaves a node behind that knows the permission.
		if !c.pause(ctx, lease/10, lease/3) {
			return
		}

		if c.revokeRepeatedly(ctx, name, permission) {
			c.probe(ctx, name, permission.Use)
		}
	}
}

// revokeRepeatedly reports whether a repeated revocation was confirmed. It abandons the first attempts well within a
// lease, so that one sent to a faulty node does not outlast that node's lease.
func (c *client) revokeRepeatedly(ctx context.Context, name string, permission Revocable) bool {
	const impatientAttempts = 4

	abandoned := false
	attempt := func() Outcome {
		patience := time.Duration(c.rng.Float64() * float64(c.options.Lease/10))
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()

		outcome := c.change(ctx, Revoke, name, permission.Revoke)
		abandoned = abandoned || outcome == Unknown
		return outcome
	}

	attempt()
	confirmed := false
	for i := 1; i < impatientAttempts && !confirmed; i++ {
		confirmed = attempt() == OK
	}
	if !confirmed {
		confirmed = c.change(ctx, Revoke, name, permission.Revoke, Refused, Unknown) == OK
	}

	if confirmed && abandoned {
		c.repeats.Add(1)
	}
	return confirmed
}

// NewRevocable cycles through revocations whose repetition changes nothing. Suspending a key version is not among them,
// because its repetition is rejected.
func (s *REST) NewRevocable(ctx context.Context, n *Node, name string) (Revocable, error) {
	switch s.revocables.Add(1) % 4 {
	case 0:
		return s.newKeyVersion(ctx, n, name)
	case 1:
		return s.newOpaqueToken(ctx, n, name)
	case 2:
		return s.newGrant(ctx, n, name, byGrant)
	default:
		return s.newGrant(ctx, n, name, byApplication)
	}
}

func (s *REST) newGrant(ctx context.Context, n *Node, name string, kind grantKind) (Revocable, error) {
	if result := s.create(ctx, n, name, kind); result.Outcome != OK {
		return Revocable{}, errors.New(result.Detail)
	}
	return revocableGrant(s, name), nil
}

func revocableGrant(s Service, name string) Revocable {
	return Revocable{
		Use: func(ctx context.Context, n *Node) Result {
			_, result := s.Encrypt(ctx, n, name)
			return result
		},
		Revoke: func(ctx context.Context, n *Node) Result { return s.Revoke(ctx, n, name) },
	}
}

// newOpaqueToken is not found when it is revoked again.
func (s *REST) newOpaqueToken(ctx context.Context, n *Node, name string) (Revocable, error) {
	request := wire.CreateApplicationRequest{Name: name, Keyless: true, Grants: grants("general")}
	app, err := Read[wire.IssuedApplication](s.send(ctx, n, http.MethodPost, applications, s.Admin, request))
	if err != nil {
		return Revocable{}, err
	}

	tokens := applications + "/" + app.Application.ID + "/opaque-tokens"
	issued, err := Read[wire.IssuedOpaqueToken](s.send(ctx, n, http.MethodPost, tokens, s.Admin, object{}))
	if err != nil {
		return Revocable{}, err
	}

	use := func(ctx context.Context, n *Node) Result {
		encryption := wire.EncryptRequest{Context: "general", Plaintext: []byte(name)}
		return s.send(ctx, n, http.MethodPost, "/api/v1/crypto/encrypt", issued.Token, encryption).Result()
	}
	revoke := func(ctx context.Context, n *Node) Result {
		reply := s.send(ctx, n, http.MethodPost, tokens+"/revoke", s.Admin, wire.RevokeOpaqueTokenRequest{TokenID: issued.ID})
		if reply.Status == http.StatusNotFound {
			return Result{Outcome: OK, Detail: reply.detail()}
		}
		return reply.Result()
	}
	return Revocable{Use: use, Revoke: revoke}, nil
}

// newKeyVersion is the first version of a transit key. Raising min_decryption_version again changes nothing.
func (s *REST) newKeyVersion(ctx context.Context, n *Node, name string) (Revocable, error) {
	post := func(ctx context.Context, n *Node, pattern string, body object) Response {
		return s.send(ctx, n, http.MethodPost, fmt.Sprintf(pattern, name), s.Vault, body)
	}

	encrypted, err := Read[struct{ Data object }](post(ctx, n, "/v1/transit/encrypt/%s", object{"plaintext": "aGk="}))
	if err != nil {
		return Revocable{}, err
	}
	if err := post(ctx, n, "/v1/transit/keys/%s/rotate", object{}).failure(); err != nil {
		return Revocable{}, err
	}

	use := func(ctx context.Context, n *Node) Result {
		return post(ctx, n, "/v1/transit/decrypt/%s", object{"ciphertext": encrypted.Data["ciphertext"]}).Result()
	}
	revoke := func(ctx context.Context, n *Node) Result {
		return post(ctx, n, "/v1/transit/keys/%s/config", object{"min_decryption_version": 2}).Result()
	}
	return Revocable{Use: use, Revoke: revoke}, nil
}
