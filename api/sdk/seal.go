package sdk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"cryptoserve/api/cipherform"
	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

const (
	// initialMessages is the message quota that the SDK requests for its first message key (a short-lived key for local
	// encryption or decryption). Whenever a key is used up before it expires, the SDK doubles the requested quota, up
	// to maxMessages.
	initialMessages = 1000
	maxMessages     = 1 << 20
	// deniedBackoff is how long the SDK waits before it requests a message key again after a node denied the request.
	deniedBackoff = time.Minute
	// maxSealBytes is the largest plaintext that Seal encrypts as one message. Nodes decrypt messages of up to 17 MiB.
	maxSealBytes = 16 << 20
)

// keyCache holds the message keys that nodes issued.
type keyCache struct {
	seal keySlots // by context
	open keySlots // by context name and ciphertext header
}

// keySlot holds the current key of one cache entry.
type keySlot struct {
	key    atomic.Pointer[messageKey]
	reused atomic.Bool // see keySlots.evict

	deniedUntil atomic.Pointer[time.Time] // no key is requested before this time
	fetch       atomic.Pointer[keyFetch]  // the request in flight, or nil
	messages    int                       // number of messages to request the next key for; owned by that request
}

// keyFetch is a request for a key, which other calls wait for.
type keyFetch struct {
	done chan struct{}
	err  error // set before done is closed, if the waiting calls would fail in the same way
}

// keyRequest requests a message key from a node. With IfAvailable, a node that cannot issue the key responds with
// status 204, which yields a zero response, instead of auditing a denial.
type keyRequest func(ctx context.Context, messages int) (wire.MessageKeyResponse, error)

// acquire returns a message key that can process at least one more message. If necessary, it requests a new key through
// the "ask" callback. It returns nil if no key is available, and the caller must then send the message to a node.
func (a *App) acquire(ctx context.Context, l *keySlot, ask keyRequest) (*messageKey, error) {
	if key, settled := l.cached(a.now()); settled {
		return key, nil
	}

	// Waiting for another call's request counts toward the timeout.
	limited, cancel := context.WithTimeout(ctx, a.client.Timeout())
	defer cancel()

	for ; ; ctx = limited {
		fetch := l.fetch.Load()
		if fetch == nil {
			fetch = &keyFetch{done: make(chan struct{})}
			if l.fetch.CompareAndSwap(nil, fetch) {
				return l.lead(ctx, fetch, a.now, ask)
			}
			continue
		}

		select {
		case <-fetch.done:
		case <-limited.Done():
			return nil, withHint(fmt.Errorf("sdk: %w", context.Cause(limited)))
		}

		if key, settled := l.cached(a.now()); settled {
			return key, nil
		}
		if fetch.err != nil {
			return nil, fetch.err
		}
	}
}

// cached returns the current key if it can process another message. settled is false if a key must be requested.
func (l *keySlot) cached(now time.Time) (_ *messageKey, settled bool) {
	if key := l.key.Load(); key.tryUse(now) {
		return key, true
	}

	deniedUntil := l.deniedUntil.Load()
	return nil, deniedUntil != nil && now.Before(*deniedUntil)
}

// lead performs a fetch and wakes the calls that wait for it.
func (l *keySlot) lead(ctx context.Context, fetch *keyFetch, clock func() time.Time, ask keyRequest) (*messageKey, error) {
	defer close(fetch.done)
	defer l.fetch.Store(nil)

	key, err := l.request(ctx, clock, ask)
	_, unreachable := errors.AsType[*ConnectError](err)
	problem, responded := errors.AsType[*Error](err)
	temporary := responded && problem.Retryable
	affectsAll := unreachable || temporary
	if affectsAll && ctx.Err() == nil {
		fetch.err = err
	}
	return key, err
}

// request asks for a new key, unless another call has just done so.
func (l *keySlot) request(ctx context.Context, clock func() time.Time, ask keyRequest) (*messageKey, error) {
	now := clock()
	if key, settled := l.cached(now); settled {
		return key, nil
	}

	if before := l.key.Load(); before != nil && now.Before(before.expires) {
		l.messages = min(2*l.messages, maxMessages)
	}
	resp, err := ask(ctx, l.messages)
	if err == nil && resp.Messages == 0 ||
		errors.Is(err, client.ErrForbidden) || errors.Is(err, client.ErrAlgorithmDisallowed) || errors.Is(err, client.ErrNotFound) {
		// The node issued no message key, but that is not an error: the caller falls back to sending the message to a
		// node. If the application may not use the context at all, that request fails with the proper error.
		l.deniedUntil.Store(new(now.Add(deniedBackoff)))
		return nil, nil // fall back to the server
	}
	if err != nil {
		return nil, withHint(err)
	}
	defer clear(resp.Key)
	life := time.Duration(resp.Seconds) * time.Second
	key, err := newMessageKey(resp.Head, resp.Key, resp.Messages, now.Add(life))
	if err != nil {
		return nil, err
	}
	if !key.tryUse(clock()) {
		return nil, nil // the key expired before the response arrived
	}
	l.key.Store(key)
	time.AfterFunc(life, func() { l.key.CompareAndSwap(key, nil) }) // drop the expired key even if no more calls come
	return key, nil
}

// Seal is like Encrypt, but optimized for many small messages. If the context allows it, Seal encrypts locally with a
// short-lived key issued by a node; otherwise it calls Encrypt. Decrypt accepts the ciphertext in both cases.
// A plaintext over 16 MiB becomes a stream, which every method that takes a ciphertext accepts too.
func (a *App) Seal(ctx context.Context, contextName string, plaintext []byte, with ...Option) ([]byte, error) {
	o := applyOptions(with)
	if o.usage != "" || o.algorithm != "" {
		return a.encrypt(ctx, contextName, plaintext, o)
	}
	if len(plaintext) > maxSealBytes {
		r := inMemory(ctx, a.client.EncryptTo, contextName, Item{plaintext, o.associatedData})
		return r.Data, r.Err
	}
	l, _ := a.keys.seal.slot(contextName)
	key, err := a.acquire(ctx, l, func(ctx context.Context, messages int) (wire.MessageKeyResponse, error) {
		return a.client.MessageKey(ctx, wire.MessageKeyRequest{
			Context: contextName, Messages: messages, IfAvailable: true,
		})
	})
	switch {
	case err != nil:
		return nil, err
	case key == nil:
		return a.encrypt(ctx, contextName, plaintext, o)
	default:
		return key.seal(plaintext, o.associatedData), nil
	}
}

// Open is like Decrypt, but optimized for many small messages from Seal. If the context allows it, Open requests the
// message key from a node and decrypts locally. The first message under each key is still decrypted by a node, because
// most keys encrypt only one message. Open requests the key when it sees a second message under the same key.
func (a *App) Open(ctx context.Context, contextName string, ciphertext []byte, with ...Option) ([]byte, error) {
	o := applyOptions(with)
	ciphertext, _ = cipherform.Decode(ciphertext)
	prefix, ok := framePrefixLen(ciphertext)
	if !ok {
		return a.decrypt(ctx, contextName, ciphertext, o)
	}
	l, known := a.keys.open.slot(contextName + string(ciphertext[:prefix]))
	if !known {
		return a.decrypt(ctx, contextName, ciphertext, o)
	}
	key, err := a.acquire(ctx, l, func(ctx context.Context, messages int) (wire.MessageKeyResponse, error) {
		head, _, ok := splitFrame(ciphertext)
		if !ok {
			return wire.MessageKeyResponse{}, client.ErrForbidden // this ciphertext cannot be decrypted locally
		}
		resp, err := a.client.OpenMessageKey(ctx, wire.OpenMessageKeyRequest{
			Context: contextName, Head: head, Messages: messages, IfAvailable: true,
		})
		resp.Head = bytes.Clone(head)
		return resp, err
	})
	switch {
	case err != nil:
		return nil, err
	case key == nil || !bytes.HasPrefix(ciphertext, key.head): // same header, but a different KEM ciphertext
		return a.decrypt(ctx, contextName, ciphertext, o)
	}
	plaintext, err := key.open(ciphertext[len(key.head):], o.associatedData)
	if err != nil {
		return nil, &hintError{errDecryptFailed, client.ErrDecryptFailed.Advice()}
	}
	return plaintext, nil
}

var errDecryptFailed = &client.Error{Status: 400, Code: client.ErrDecryptFailed.Code(), Title: "Decryption failed", Detail: "decryption failed"}
