package main

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	kmsapi "k8s.io/kms/apis/v2"

	"cryptoserve/api/client"
)

const (
	// maxCiphertextBytes is below kube-apiserver's limit of 1 kB.
	maxCiphertextBytes = 1000
	// tailAnnotation holds the rest of a longer ciphertext, such as that of a quantum-safe context. kube-apiserver
	// stores up to 32 kB of annotations with each object, and requires names in the form of a domain name.
	tailAnnotation = "v1.tail.kms.cryptoserve"
	// maxPlaintextBytes keeps the tail within that limit. kube-apiserver sends 32 bytes.
	maxPlaintextBytes = 16 << 10
	// encryptAttempts bounds the encryptions of one request on lagging nodes. The check after each makes the node catch up.
	encryptAttempts = 3
)

// plugin implements the KMS v2 API.
type plugin struct {
	kmsapi.UnimplementedKeyManagementServiceServer

	key     *remoteKey
	monitor *monitor
	log     *slog.Logger
}

// Status reports a failed check in Healthz, which kube-apiserver logs. kube-apiserver keeps writing with its current
// seed for as long as the response has that seed's key ID.
func (p *plugin) Status(ctx context.Context, _ *kmsapi.StatusRequest) (*kmsapi.StatusResponse, error) {
	keyID, err := p.monitor.status(ctx)
	response := &kmsapi.StatusResponse{Version: "v2", Healthz: "ok", KeyId: keyID}
	if err != nil {
		response.Healthz = err.Error()
	}
	return response, nil
}

var (
	errPlaintextSize = errors.New("the plaintext exceeds 16 KiB; KMS v2 encrypts only keys")
	errKeyChanging   = errors.New("the nodes disagree about the active key version; retry")
)

// Encrypt encrypts with the key version that Status reports afterward.
func (p *plugin) Encrypt(ctx context.Context, req *kmsapi.EncryptRequest) (*kmsapi.EncryptResponse, error) {
	defer clear(req.Plaintext)
	e, err := p.encrypt(ctx, req.Plaintext)
	if err != nil {
		return nil, p.fail(err, "operation", "encrypt", "uid", req.Uid)
	}
	p.log.Info("encrypted", "uid", req.Uid, "key_id", e.keyID)
	response := &kmsapi.EncryptResponse{Ciphertext: e.ciphertext, KeyId: e.keyID}
	if len(e.ciphertext) > maxCiphertextBytes {
		response.Ciphertext = e.ciphertext[:maxCiphertextBytes]
		response.Annotations = map[string][]byte{tailAnnotation: e.ciphertext[maxCiphertextBytes:]}
	}
	return response, nil
}

func (p *plugin) encrypt(ctx context.Context, plaintext []byte) (encrypted, error) {
	if len(plaintext) > maxPlaintextBytes {
		return encrypted{}, errPlaintextSize
	}
	for range encryptAttempts {
		e, err := p.key.encrypt(ctx, plaintext)
		if err != nil {
			return encrypted{}, err
		}
		if active, err := p.monitor.isActive(ctx, e.keyID); active || err != nil {
			return e, err
		}
	}
	return encrypted{}, errKeyChanging
}

// Decrypt decrypts with any key version that the appliance still allows, whatever Status reports.
func (p *plugin) Decrypt(ctx context.Context, req *kmsapi.DecryptRequest) (*kmsapi.DecryptResponse, error) {
	ciphertext := slices.Concat(req.Ciphertext, req.Annotations[tailAnnotation])
	plaintext, err := p.key.decrypt(ctx, encrypted{ciphertext, req.KeyId})
	if err != nil {
		return nil, p.fail(err, "operation", "decrypt", "uid", req.Uid, "key_id", req.KeyId)
	}
	p.log.Info("decrypted", "uid", req.Uid, "key_id", req.KeyId)
	return &kmsapi.DecryptResponse{Plaintext: plaintext}, nil
}

// fail logs a failed request and returns its gRPC error. kube-apiserver labels its metrics with the code.
func (p *plugin) fail(err error, attrs ...any) error {
	p.log.With(attrs...).Error("request failed", "error", err)
	code := codes.Unavailable
	switch {
	case errors.Is(err, client.ErrUnauthenticated), errors.Is(err, client.ErrForbidden):
		p.monitor.suspect.Store(true)
		code = codes.PermissionDenied
	case errors.Is(err, client.ErrRateLimited):
		p.monitor.suspect.Store(true)
		code = codes.ResourceExhausted
	case errors.Is(err, errPlaintextSize), errors.Is(err, errWrongKeyID), errors.Is(err, client.ErrMalformed):
		code = codes.InvalidArgument
	case errors.Is(err, errNoHeader), isRejection(err):
		code = codes.FailedPrecondition
	}
	return status.Error(code, err.Error())
}
