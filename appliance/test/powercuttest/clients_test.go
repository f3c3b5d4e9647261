//go:build powercut && linux

package powercuttest

import (
	"bytes"
	"context"
	"crypto/rand"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/audit"
)

const contextName = "user-pii"

// acknowledgments holds what the node has promised its clients.
type acknowledgments struct {
	mu      sync.Mutex
	powered bool

	receipts []string
	keyIDs   []string
	messages []message
}

type message struct{ plaintext, ciphertext []byte }

func (a *acknowledgments) setPowered(powered bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.powered = powered
}

// whilePowered calls f with the lock held, unless a cut has begun. The node outlives its disk by a moment, in which a
// host without power would send nothing.
func (a *acknowledgments) whilePowered(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.powered {
		f()
	}
}

// receiptRecorder records the audit receipt of every response.
type receiptRecorder struct {
	next  http.RoundTripper
	acked *acknowledgments
}

func (r receiptRecorder) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := r.next.RoundTrip(request)
	if err != nil {
		return nil, err
	}

	if receipt := response.Header.Get("Audit-Receipt"); receipt != "" {
		r.acked.whilePowered(func() { r.acked.receipts = append(r.acked.receipts, receipt) })
	}
	return response, nil
}

// startClients rotates a key and encrypts until stop is called. It returns once each client has made some requests.
func (s *site) startClients() (stop func()) {
	const warmUp = 5

	ctx, cancel := context.WithTimeout(s.t.Context(), 2*patience)
	var running, warming sync.WaitGroup
	for _, request := range []func(context.Context) error{s.rotateKey, s.encrypt, s.encrypt} {
		warming.Add(1)
		warm := sync.OnceFunc(warming.Done)

		running.Go(func() {
			defer warm()
			pace := time.Tick(40 * time.Millisecond)
			for count := 1; ; count++ {
				if err := request(ctx); err != nil {
					s.acked.whilePowered(func() { s.t.Errorf("a request failed before the cut: %v", err) })
					return
				}
				if count == warmUp {
					warm()
				}
				<-pace
			}
		})
	}

	warming.Wait()
	return func() {
		cancel()
		running.Wait()
	}
}

func (s *site) rotateKey(ctx context.Context) error {
	rotated, err := s.owner.Rotate(ctx, contextName)
	if err == nil {
		s.acked.whilePowered(func() { s.acked.keyIDs = append(s.acked.keyIDs, rotated.KeyID) })
	}
	return err
}

func (s *site) encrypt(ctx context.Context) error {
	plaintext := []byte(rand.Text())
	encrypted, err := s.app.Encrypt(ctx, wire.EncryptRequest{Context: contextName, Plaintext: plaintext})
	if err == nil {
		s.acked.whilePowered(func() { s.acked.messages = append(s.acked.messages, message{plaintext, encrypted.Ciphertext}) })
	}
	return err
}

func (s *site) checkKeyVersions() {
	stored := map[string]bool{}
	for version, err := range s.owner.AllContextVersions(s.t.Context(), contextName, nil) {
		must(s.t, err)
		stored[version.KeyID] = true
	}

	for _, id := range s.acked.keyIDs {
		if !stored[id] {
			s.t.Fatalf("the acknowledged key version %s is lost", id)
		}
	}
}

func (s *site) checkMessages() {
	for i, m := range s.acked.messages {
		decrypted, err := s.app.Decrypt(s.t.Context(), wire.DecryptRequest{Context: contextName, Ciphertext: m.ciphertext})
		if err != nil || !bytes.Equal(decrypted.Plaintext, m.plaintext) {
			s.t.Fatalf("message %d no longer decrypts to its plaintext: %v", i, err)
		}
	}
}

// checkReceipts requires a verified export of the whole log that has the record of every receipt.
func (s *site) checkReceipts() {
	if requests := len(s.acked.keyIDs) + len(s.acked.messages); len(s.acked.receipts) < requests {
		s.t.Fatalf("got %d receipts, want one for each of %d requests", len(s.acked.receipts), requests)
	}

	run(s.t, s.shell(s.dir, "cryptoserve audit export --out final"))

	exported := map[string]bool{}
	var chain audit.Chain
	for _, part := range s.glob("final/*/*.ndjson") {
		node := filepath.Base(filepath.Dir(part))
		for text := range bytes.Lines([]byte(read(s.t, part))) {
			line, err := chain.Next(text)
			must(s.t, err)
			exported[audit.Receipt{Node: node, Sequence: line.Sequence, Hash: line.Hash}.String()] = true
		}
	}

	for _, receipt := range s.acked.receipts {
		if !exported[receipt] {
			s.t.Fatalf("the acknowledged audit record %s is lost", receipt)
		}
	}
}
