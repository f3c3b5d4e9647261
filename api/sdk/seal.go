package sdk

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

const (
	// initialMessages is the quota requested for the first message key. It doubles whenever a key is used up.
	initialMessages = 1000
	maxMessages     = 1 << 20
	// deniedBackoff is how long no key is requested after a node denied one.
	deniedBackoff = time.Minute
	// maxCachedKeys bounds the keys that are kept.
	maxCachedKeys = 1000
)

// keyCache holds the message keys that nodes issued.
type keyCache struct {
	mu   sync.RWMutex
	seal map[string]*keySlot // by context
	open map[string]*keySlot // by context and the beginning of the frames
}

// keySlot holds the current key for one use.
type keySlot struct {
	key atomic.Pointer[messageKey]

	mu          sync.Mutex // held while a node is asked
	messages    int        // for how many messages
	deniedUntil time.Time  // until when there is none
}

// acquire returns the key for one more message, and calls ask for a new one if necessary. It returns nil if nodes
// issue none.
func (l *keySlot) acquire(clock func() time.Time, ask func(messages int) (wire.MessageKeyResponse, error)) (*messageKey, error) {
	if key := l.key.Load(); key.tryUse(clock()) {
		return key, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	before, now := l.key.Load(), clock()
	switch {
	case before.tryUse(now): // another goroutine has asked
		return before, nil
	case now.Before(l.deniedUntil):
		return nil, nil // the node does the work
	case before != nil && now.Before(before.expires):
		l.messages = min(2*l.messages, maxMessages)
	}
	resp, err := ask(l.messages)
	if errors.Is(err, client.ErrForbidden) || errors.Is(err, client.ErrAlgorithmDisallowed) || errors.Is(err, client.ErrNotFound) {
		// If it is the right that is missing, the node says so when it is asked to do the work.
		l.deniedUntil = now.Add(deniedBackoff)
		return nil, nil // likewise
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
		return nil, nil // it came too late
	}
	l.key.Store(key)
	time.AfterFunc(life, func() { l.key.CompareAndSwap(key, nil) }) // also when the program seals no more
	return key, nil
}

// Seal is Encrypt for many small messages. Where the context allows it, they are sealed here, with a key that a node gives out for some
// minutes; else the node encrypts each. Everybody opens them as always.
func (a *App) Seal(ctx context.Context, contextName string, plaintext []byte, with ...Option) ([]byte, error) {
	o := applyOptions(with)
	if o.usage != "" || o.algorithm != "" {
		return a.encrypt(ctx, contextName, plaintext, o)
	}
	l, _ := a.keys.slot(a.keys.seal, contextName)
	key, err := l.acquire(a.now, func(messages int) (wire.MessageKeyResponse, error) {
		return a.client.MessageKey(ctx, wire.MessageKeyRequest{Context: contextName, Messages: messages})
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

// Open is Decrypt for many small messages that Seal made. Where the context allows it, they are opened here. The first with a key is decrypted by the node,
// since most keys that nodes encrypt with are for one message.
func (a *App) Open(ctx context.Context, contextName string, ciphertext []byte, with ...Option) ([]byte, error) {
	o := applyOptions(with)
	prefix, ok := framePrefixLen(ciphertext)
	if !ok {
		return a.decrypt(ctx, contextName, ciphertext, o)
	}
	l, known := a.keys.slot(a.keys.open, contextName+string(ciphertext[:prefix]))
	if !known {
		return a.decrypt(ctx, contextName, ciphertext, o)
	}
	key, err := l.acquire(a.now, func(messages int) (wire.MessageKeyResponse, error) {
		head, _, ok := splitFrame(ciphertext)
		if !ok {
			return wire.MessageKeyResponse{}, client.ErrForbidden // no message key opens it
		}
		resp, err := a.client.OpenMessageKey(ctx, wire.OpenMessageKeyRequest{Context: contextName, Head: head, Messages: messages})
		resp.Head = bytes.Clone(head)
		return resp, err
	})
	switch {
	case err != nil:
		return nil, err
	case key == nil || !bytes.HasPrefix(ciphertext, key.head): // the head of a hybrid is longer than its prefix
		return a.decrypt(ctx, contextName, ciphertext, o)
	}
	plaintext, err := key.open(ciphertext[len(key.head):], o.associatedData)
	if err != nil {
		return nil, &hintError{errDecryptFailed, client.ErrDecryptFailed.Advice()}
	}
	return plaintext, nil
}

var errDecryptFailed = &client.Error{Status: 400, Code: client.ErrDecryptFailed.Code(), Title: "Decryption failed", Detail: "decryption failed"}

// slot returns the slot with a name, creating it if necessary, and whether it existed.
func (k *keyCache) slot(in map[string]*keySlot, name string) (_ *keySlot, known bool) {
	k.mu.RLock()
	l := in[name]
	k.mu.RUnlock()
	if l != nil {
		return l, true
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if l = in[name]; l != nil {
		return l, true
	}
	if len(in) >= maxCachedKeys {
		clear(in)
	}
	l = &keySlot{messages: initialMessages}
	in[name] = l
	return l, false
}
