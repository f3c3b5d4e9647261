package bench

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"
)

const (
	// createBatch is the number of Create operations per message while the store is filled.
	createBatch = 50
	// creators is the number of connections that fill the store. Concurrent writes share a disk sync.
	creators = 64
	// stormClients is the number of clients that connect to a restarted node at the same time.
	stormClients = 500
)

// kmipFailure is the encoding of a failed operation's status. Searching for it is cheaper than decoding a response.
var kmipFailure = ttlv.MarshalTTLV(kmip.ResultStatusOperationFailed)

// readKMIP reads a KMIP response. A failed operation is an error.
func (c *conn) readKMIP() ([]byte, error) {
	header, err := c.r.Peek(8) // tag, type and length
	if err != nil {
		return nil, err
	}
	if err := c.readBody(len(header) + int(binary.BigEndian.Uint32(header[4:]))); err != nil {
		return nil, err
	}
	if bytes.Contains(c.body, kmipFailure) {
		_, err := kmipResult[kmip.OperationPayload](c.body)
		return nil, err
	}
	return c.body, nil
}

func kmipRequest(operations ...kmip.OperationPayload) []byte {
	message := kmip.NewRequestMessage(kmip.V1_4, operations...)
	return ttlv.MarshalTTLV(&message)
}

// kmipResult returns the payload of a response's last operation, or the first failure.
func kmipResult[T kmip.OperationPayload](body []byte) (result T, err error) {
	var response kmip.ResponseMessage
	if err := ttlv.UnmarshalTTLV(body, &response); err != nil {
		return result, err
	}
	found := false
	for _, item := range response.BatchItem {
		if err := item.Err(); err != nil {
			return result, err
		}
		result, found = item.ResponsePayload.(T)
	}
	if !found {
		return result, fmt.Errorf("the response has no %T", result)
	}
	return result, nil
}

func nameAttribute(n int) kmip.Attribute {
	name := kmip.Name{NameValue: fmt.Sprintf("key-%d", n), NameType: kmip.NameTypeUninterpretedTextString}
	return kmip.Attribute{AttributeName: kmip.AttributeNameName, AttributeValue: name}
}

func createKey(n int) kmip.OperationPayload {
	return &payloads.CreateRequestPayload{
		ObjectType: kmip.ObjectTypeSymmetricKey,
		TemplateAttribute: kmip.TemplateAttribute{Attribute: []kmip.Attribute{
			{AttributeName: kmip.AttributeNameCryptographicAlgorithm, AttributeValue: kmip.CryptographicAlgorithmAES},
			{AttributeName: kmip.AttributeNameCryptographicLength, AttributeValue: int32(8 * goalSize)},
			{AttributeName: kmip.AttributeNameCryptographicUsageMask, AttributeValue: kmip.CryptographicUsageEncrypt},
			nameAttribute(n),
		}},
	}
}

// locateKey returns the identifier of the key that createKey(n) created.
func locateKey(c *conn, n int) (string, error) {
	body, err := c.do(kmipRequest(&payloads.LocateRequestPayload{Attribute: []kmip.Attribute{nameAttribute(n)}}))
	if err != nil {
		return "", err
	}
	located, err := kmipResult[*payloads.LocateResponsePayload](body)
	if err != nil {
		return "", err
	}
	if len(located.UniqueIdentifier) != 1 {
		return "", fmt.Errorf("located %d objects with the name of key %d", len(located.UniqueIdentifier), n)
	}
	return located.UniqueIdentifier[0], nil
}

func checkKey(body []byte) error {
	got, err := kmipResult[*payloads.GetResponsePayload](body)
	if err != nil {
		return err
	}
	key, err := got.SymmetricKey()
	if err == nil && len(key) != goalSize {
		err = fmt.Errorf("the key has %d bytes", len(key))
	}
	return err
}

// concurrently runs work n times in parallel and returns the first error.
func concurrently(n int, work func(i int) error) error {
	errs := make([]error, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { errs[i] = work(i) })
	}
	wg.Wait()
	if errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil }); len(errs) > 0 {
		return fmt.Errorf("%d of %d clients failed, the first with: %w", len(errs), n, errs[0])
	}
	return nil
}

// startKMIP starts a daemon in the default audit mode, and returns its API port and its KMIP port.
func (s *bench) startKMIP(b *testing.B, dir string) (native, adapter *server) {
	l, err := net.Listen("tcp", "127.0.0.1:0") // find a free port
	if err != nil {
		b.Fatal(err)
	}
	_ = l.Close()
	native = mustStart(b, "native", dir, s.daemon, "dev", "--dir", dir, "--listen", "127.0.0.1:0", "--kmip", l.Addr().String())
	certificate, err := tls.LoadX509KeyPair(filepath.Join(dir, "kmip-client.pem"), filepath.Join(dir, "kmip-client.key"))
	if err != nil {
		b.Fatal(err)
	}
	adapter = &server{Process: native.Process, name: partKMIP, address: l.Addr().String(), speaksKMIP: true}
	adapter.tls = native.tls.Clone()
	adapter.tls.Certificates = []tls.Certificate{certificate}
	return native, adapter
}

// kmip measures Get, Locate and a burst of connections on a node that holds --objects keys.
func (s *bench) kmip(b *testing.B) {
	check := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	dir := s.folder(b, partKMIP)
	native, adapter := s.startKMIP(b, dir)
	check(s.fillStore(b, adapter))
	c, err := dial(b.Context(), adapter)
	check(err)
	defer func() { _ = c.Close() }() // no request is in flight

	id, err := locateKey(c, 0)
	check(err)
	locate := &row{connections: 1, load: &load{cpu: native.cpu, work: func() error {
		_, err := locateKey(c, rand.IntN(s.objects))
		return err
	}}}
	s.take(b, s.rounds, s.slice, locate)
	show(b, "locate", baseMetrics(locate.slices))

	decrypt := &row{load: decryptLoad(b, native, goalSize)}
	get := &row{load: &load{server: adapter, request: kmipRequest(&payloads.GetRequestPayload{UniqueIdentifier: id}), check: checkKey}}
	s.take(b, s.rounds, s.slice, decrypt, get)
	show(b, "decrypt", baseMetrics(decrypt.slices))
	show(b, "get", compared(get, decrypt, "native"))

	check(native.stop())
	native, adapter = s.startKMIP(b, dir)
	show(b, "restart", metrics{"ready-s": native.started.Seconds()})
	check(s.storm(b, adapter))
}

func (s *bench) fillStore(b *testing.B, adapter *server) error {
	begin, batches := time.Now(), (s.objects+createBatch-1)/createBatch
	err := concurrently(min(creators, batches), func(i int) error {
		c, err := dial(b.Context(), adapter)
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }() // no request is in flight
		for first := i * createBatch; first < s.objects && err == nil; first += creators * createBatch {
			var batch []kmip.OperationPayload
			for n := first; n < min(first+createBatch, s.objects); n++ {
				batch = append(batch, createKey(n))
			}
			_, err = c.do(kmipRequest(batch...))
		}
		return err
	})
	if err != nil {
		return err
	}
	elapsed := time.Since(begin)
	resident, err := adapter.memory("VmRSS")
	show(b, "create", metrics{"objects": float64(s.objects), "op/s": float64(s.objects) / elapsed.Seconds(), "resident-MB": float64(resident) / 1e6})
	return err
}

// storm connects all clients at the same time, as after a power failure. Each one locates and gets a key without
// retrying, and keeps its connection open until all are served.
func (s *bench) storm(b *testing.B, adapter *server) error {
	begin, open := time.Now(), make([]io.Closer, stormClients)
	err := concurrently(stormClients, func(i int) error {
		c, err := dial(b.Context(), adapter)
		if err != nil {
			return err
		}
		open[i] = c
		id, err := locateKey(c, i%s.objects)
		if err != nil {
			return err
		}
		body, err := c.do(kmipRequest(&payloads.GetRequestPayload{UniqueIdentifier: id}))
		if err != nil {
			return err
		}
		return checkKey(body)
	})
	elapsed := time.Since(begin)
	for _, c := range open {
		if c != nil {
			err = errors.Join(err, c.Close())
		}
	}
	if err == nil {
		show(b, "storm", metrics{"served": stormClients, "all-served-s": elapsed.Seconds()})
	}
	return err
}
