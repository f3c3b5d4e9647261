package join

import (
	"bytes"
	"context"
	"crypto"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"encoding/json/v2"

	"cryptoserve/api/wire"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// maxResponseBytes limits the size of a response, which is typically a few kilobytes.
const maxResponseBytes = 1 << 20

// Client is the joining node's client for the join protocol. It is safe for concurrent use.
type Client struct {
	// HTTP is the client that sends the requests. It must authenticate the cluster by its CA fingerprint; see
	// transport.JoinClient.
	HTTP *http.Client
	// Addresses lists the nodes named in the invitation. They are tried in order until one responds, which is safe
	// because requests are idempotent.
	Addresses []string
}

// Request submits a join request. Errors have the kind that the cluster returned, such as fault.Unauthenticated for an
// invalid code, or fault.Unavailable if no node responds.
func (c *Client) Request(ctx context.Context, r Request) (Accepted, error) {
	var out acceptedBody
	ahead, err := c.call(ctx, "/v1/request", requestBody{
		Secret: r.Secret[:], Node: r.Node, Name: r.Name, Address: r.Address, API: r.API, Method: string(r.Method), NodeKey: r.NodeKey,
		JoinKey: r.JoinKey, OAEP: r.OAEP, Check: newCheckValues(&r.Check), CommandVersion: r.CommandVersion, Program: r.Program,
		Standby:   r.Standby,
		Signature: r.Signature,
	}, &out)
	return Accepted{ID: out.ID, Fingerprint: out.Fingerprint, ClockSkew: ahead}, err
}

// Status returns the state of a join request.
func (c *Client) Status(ctx context.Context, id string, secret Secret) (Status, error) {
	var in statusBody
	if _, err := c.call(ctx, "/v1/status", statusRequest{ID: id, Secret: secret[:]}, &in); err != nil {
		return Status{}, err
	}
	var out Status
	for s := entity.JoinWaiting; s <= entity.JoinDone; s++ {
		if s.String() == in.State {
			out.State = s
		}
	}
	approved := out.State == entity.JoinApproved || out.State == entity.JoinDone
	if out.State == entity.JoinUnknown || approved != (in.Approved != nil) {
		return Status{}, errBadResponse
	}
	if !approved {
		return out, nil
	}
	a := in.Approved
	out.Approved = &Approved{
		ClusterID: a.ClusterID, CACertificate: a.CACertificate, CAKey: a.CAKey, Check: a.Check.values(), CommandVersion: a.CommandVersion,
	}
	if t := a.Transfer; t != nil {
		out.Approved.Transfer = &entity.KeyTransfer{
			Master: t.Master, WrapPrivate: t.WrapPrivate, WrapSecret: t.WrapSecret, Check: t.Check.values(), OAEP: t.OAEP,
		}
	}
	for _, m := range a.Members {
		if len(m.Key) != len(Member{}.Key) || !entity.ValidNodeID(m.ID) || !entity.ValidNodeAddress(m.Address) {
			return Status{}, errBadResponse
		}
		out.Approved.Members = append(out.Approved.Members, Member{ID: m.ID, Address: m.Address, Key: [32]byte(m.Key)})
	}
	return out, nil
}

// Complete sends signed proof that the joining node's HSM holds the cluster keys. The cluster then makes the node a
// member. Complete is idempotent.
func (c *Client) Complete(ctx context.Context, id string, secret Secret, check entity.KeyCheckValues, node crypto.Signer) error {
	digest := entity.JoinCompleteDigest(id, &check)
	signature, err := node.Sign(rand.Reader, digest[:], crypto.SHA256)
	if err != nil {
		return fmt.Errorf("sign the proof: %w", err)
	}
	_, err = c.call(ctx, "/v1/complete", completeRequest{ID: id, Secret: secret[:], Check: newCheckValues(&check), Signature: signature}, &struct{}{})
	return err
}

var errBadResponse = fault.New(fault.Internal, "join.client", "unexpected join response from the cluster; check that this node runs the "+
	"same version as the cluster")

// call sends the request to each address in turn until it gets a definitive response. The returned duration is the
// clock skew between this host and the responding node; see Accepted.ClockSkew.
func (c *Client) call(ctx context.Context, path string, in, out any) (ahead time.Duration, err error) {
	body, err := json.Marshal(in)
	if err != nil {
		return 0, fault.Wrap(fault.Internal, "join.client", "failed to encode the request", err)
	}
	defer clear(body)
	if len(c.Addresses) == 0 {
		return 0, fault.New(fault.Malformed, "join.client", "no cluster address is known")
	}
	var errs []error
	for _, address := range c.Addresses {
		ahead, err := c.post(ctx, address, path, body, out)
		if err == nil || !fault.Of(err).Retryable() || fault.Of(err) == fault.RateLimited || ctx.Err() != nil {
			return ahead, err
		}
		errs = append(errs, err)
	}
	return 0, errors.Join(errs...)
}

// post sends a request to one node. It does not follow redirects, so the invitation secret is sent only to the
// addresses listed in the invitation.
func (c *Client) post(ctx context.Context, address, path string, body []byte, out any) (ahead time.Duration, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+address+path, bytes.NewReader(body))
	if err != nil {
		return 0, fault.New(fault.Malformed, "join.client", "the address "+address+" is not host:port")
	}
	req.Header.Set("Content-Type", "application/json")
	client := *c.HTTP
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	began := time.Now()
	resp, err := client.Do(req)
	if err != nil {
		kind := fault.Of(err) // the transport may have detected that the peer is not the cluster
		if kind == fault.Internal {
			kind = fault.Unavailable
		}
		if ctx.Err() != nil {
			return 0, fault.Wrap(kind, "join.client", "the node at "+address+" did not respond", err)
		}
		// Include the cause for the operator, since the address or a clock may be wrong.
		if outer, ok := errors.AsType[*url.Error](err); ok {
			err = outer.Err
		}
		return 0, fault.New(kind, "join.client", "the node at "+address+" is unreachable or not trusted: "+err.Error())
	}
	if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		ahead = clockSkew(date, began, time.Now())
	}
	defer func() { _ = resp.Body.Close() }() // a close error does not affect the result
	respBody, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes+1))
	switch media, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type")); {
	case err != nil:
		return 0, fault.Wrap(fault.Unavailable, "join.client", "the node at "+address+" sent an incomplete response", err)
	case len(respBody) > maxResponseBytes:
		return 0, errBadResponse
	case resp.StatusCode == http.StatusOK && media == "application/json":
		if err := json.Unmarshal(respBody, out); err != nil {
			return 0, errBadResponse
		}
		return ahead, nil
	case media == "application/problem+json":
		return 0, errorFromProblem(address, resp, respBody)
	default:
		return 0, errBadResponse
	}
}

// clockSkew returns how far the local clock is ahead of a remote clock, or a negative value if it is behind. The remote
// time has one-second resolution and was read at some point in the local interval [from, to]. The result is the
// smallest offset that is consistent with these times.
func clockSkew(remote, from, to time.Time) time.Duration {
	if before := from.Sub(remote.Add(time.Second)); before > 0 {
		return before
	}
	return min(0, to.Sub(remote))
}

// errorFromProblem converts a problem document to an error.
func errorFromProblem(address string, resp *http.Response, respBody []byte) error {
	var p wire.Problem
	if err := json.Unmarshal(respBody, &p); err != nil {
		return errBadResponse
	}
	kind := fault.Internal
	for _, k := range fault.Kinds() {
		if k.Code() == p.Code {
			kind = k
		}
	}
	e := fault.New(kind, "join.client", "the node at "+address+" returned an error: "+p.Detail)
	for _, f := range p.Errors {
		e.Fields = append(e.Fields, fault.Field{Name: f.Field, Detail: f.Detail})
		e.Detail += "; " + f.Field + ": " + f.Detail
	}
	e.Detail += " (request " + p.RequestID + ")"
	if seconds, err := strconv.ParseUint(resp.Header.Get("Retry-After"), 10, 16); err == nil {
		e.RetryAfter = time.Duration(seconds) * time.Second
	}
	return e
}
