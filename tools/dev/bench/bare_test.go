package bench

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"cryptoserve/api/wire"
)

// bareCommand is the hidden first argument that makes this binary run as the bare server, the baseline for the
// benchmarks.
const bareCommand = "bare"

// serveBare runs the baseline server until ctx is canceled. Like the daemon, it writes its CA certificate to ca.pem in
// dir and prints `ready https://ADDR`.
func serveBare(ctx context.Context, dir string, stdout io.Writer) error {
	certificate, err := selfSigned(filepath.Join(dir, "ca.pem"))
	if err != nil {
		return err
	}
	aead, err := bareAEAD()
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("POST "+encryptPath, byType(sealJSON(aead), sealStream(aead)))
	mux.Handle("POST "+leanPath, sealLean(aead))
	mux.Handle("POST "+decryptPath, openStream(aead))
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{certificate},
	})
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() }) // Serve reports errors
	defer stop()
	if _, err := fmt.Fprintf(stdout, "ready https://%s\n", listener.Addr()); err != nil {
		return err
	}
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// bareAEAD returns an AES-256-GCM AEAD with a new in-memory key. Its output is a 12-byte nonce, the ciphertext and a
// 16-byte tag.
func bareAEAD() (cipher.AEAD, error) {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// sealJSON returns the baseline encrypt handler. It decodes the JSON request, encrypts the plaintext and encodes the
// JSON response, without authentication or audit.
func sealJSON(aead cipher.AEAD) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var req wire.EncryptRequest
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 16<<20)).Decode(&req); err != nil {
			http.Error(w, "bad request", http.StatusBadRequest)
			return
		}
		body, err := json.Marshal(wire.EncryptResponse{
			Ciphertext: aead.Seal(nil, nil, req.Plaintext, req.AssociatedData), // the AEAD generates the nonce
			Algorithm:  "AES-256-GCM",
			KeyID:      "key_bench_0000000000000001",
			Format:     4,
			Warnings:   []string{},
		})
		if err != nil {
			http.Error(w, "internal", http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		_, _ = w.Write(body) // the client detects a truncated response
	})
}

// selfSigned generates a self-signed P-256 certificate for 127.0.0.1 and writes it to file.
func selfSigned(file string) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	now := time.Now()
	template := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		Subject:               pkix.Name{CommonName: "bench"},
		NotBefore:             now.Add(-time.Hour),
		NotAfter:              now.Add(24 * time.Hour),
		KeyUsage:              x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		IPAddresses:           []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA:                  true,
		BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, err
	}
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		return tls.Certificate{}, err
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}

// The bare server splits a stream into chunks of pieceBytes bytes of plaintext and encrypts each chunk separately. The
// last chunk may be shorter.
const (
	pieceBytes  = 64 << 10
	streamType  = "application/octet-stream"
	jsonType    = "application/json"
	bareExpands = 12 + 16 // bytes of nonce and tag added to each chunk
)

// byType routes a request to the stream handler or the other handler, depending on its Content-Type.
func byType(other, stream http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Content-Type") == streamType {
			stream.ServeHTTP(w, r)
			return
		}
		other.ServeHTTP(w, r)
	})
}

// sealStream returns a handler that encrypts the request body chunk by chunk.
func sealStream(aead cipher.AEAD) http.Handler {
	return pieces(pieceBytes, func(dst, piece []byte) ([]byte, error) {
		return aead.Seal(dst, nil, piece, nil), nil // the AEAD generates the nonce
	})
}

// openStream returns a handler that decrypts the output of sealStream.
func openStream(aead cipher.AEAD) http.Handler {
	return pieces(pieceBytes+bareExpands, func(dst, piece []byte) ([]byte, error) { return aead.Open(dst, nil, piece, nil) })
}

// pieces returns a handler that reads the request body in chunks of size bytes, transforms each chunk with f and writes
// the result. It starts responding while the request body is still arriving.
func pieces(size int, f func(dst, piece []byte) ([]byte, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).EnableFullDuplex() // always supported on HTTP/1.1
		w.Header().Set("Content-Type", streamType)
		in, out := make([]byte, size), make([]byte, 0, size+bareExpands)
		for {
			n, err := io.ReadFull(r.Body, in)
			if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, io.EOF) {
				panic(http.ErrAbortHandler) // the client disconnected
			}
			if n > 0 {
				piece, failed := f(out, in[:n])
				if failed != nil {
					panic(http.ErrAbortHandler) // the client sees a truncated response
				}
				if _, failed = w.Write(piece); failed != nil {
					panic(http.ErrAbortHandler)
				}
			}
			if err != nil {
				return
			}
		}
	})
}
