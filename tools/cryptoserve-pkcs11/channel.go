package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/api/client"
)

// The operations, as in module/module.h.
const (
	opConfigure = iota + 1
	opLogin
	opFind
	opDigest
	opSign
	opGenerate
	opCreate
	opSet
	opDestroy
	opFindPublic
)

// helper holds what the channels share.
type helper struct {
	once     sync.Once
	settings settings
	client   *client.Client
	err      error       // why there is no client
	inUse    atomic.Bool // a greeting had settings

	learned atomic.Pointer[string] // the cluster's addresses, separated by commas
	warning atomic.Pointer[string] // for the next response
}

// serveChannel reads the greeting, and then responds to requests until the channel closes.
func (h *helper) serveChannel(conn io.ReadWriter) {
	in := bufio.NewReader(conn)
	greeting, err := readFrame(in)
	if err != nil {
		return
	}
	reported, greetErr := h.greet(&decoder{rest: greeting})
	for {
		frame, err := readFrame(in)
		if err != nil {
			return
		}
		var result []byte
		if err = greetErr; err == nil {
			result, err = h.handle(&decoder{rest: frame})
		}
		clear(frame) // it holds the PIN
		var message, learned string
		if err != nil {
			result, message = nil, strings.ReplaceAll(err.Error(), "\n", "; ")
		} else if warning := h.warning.Swap(nil); warning != nil {
			message = "warning: " + *warning
		}
		if latest := h.learned.Load(); latest != nil && *latest != reported {
			learned, reported = *latest, *latest
		}
		response := encoder{}.number(returnCode(err)).text(message).text(learned).bytes(result)
		if _, err := conn.Write(encoder{}.bytes(response)); err != nil {
			return
		}
	}
}

// greet creates the client from the first greeting that has settings. It returns the addresses that the library knows.
func (h *helper) greet(d *decoder) (learned string, _ error) {
	if d.number() != protocolVersion {
		return "", errors.New("the library and its helper process have different versions; restart the application")
	}
	encoded, learned := d.bytes(), d.text()
	if err := d.end(); err != nil || len(encoded) == 0 {
		return learned, err
	}
	h.inUse.Store(true)
	h.once.Do(func() {
		if h.err = json.Unmarshal(encoded, &h.settings); h.err != nil {
			return
		}
		cfg := h.settings.clientConfig()
		cfg.Learned = strings.FieldsFunc(learned, func(r rune) bool { return r == ',' })
		cfg.OnDiscovery = func(a client.Addresses) { h.learned.Store(new(strings.Join(a.Servers, ","))) }
		cfg.OnWarning = func(warning string) { h.warning.Store(&warning) }
		h.client, h.err = client.New(cfg)
	})
	return learned, h.err
}

// request is one operation on a token.
type request struct {
	*settings
	args    *decoder
	api     *client.Client // presents the PIN
	context string
	warning *atomic.Pointer[string] // the helper's
}

var operations = map[uint64]func(*request, context.Context) ([]byte, error){
	opLogin: (*request).login, opFind: (*request).find, opDigest: (*request).digest, opSign: (*request).sign,
	opGenerate: (*request).generate, opCreate: (*request).create, opSet: (*request).set, opDestroy: (*request).destroy,
	opFindPublic: (*request).findPublic,
}

func (h *helper) handle(d *decoder) ([]byte, error) {
	op, slot, pin := d.number(), d.number(), d.text()
	// The host may have dropped its privileges since it started the helper, which must not read files for it.
	if op == opConfigure && !h.inUse.Load() {
		return configure(d)
	}
	run := operations[op]
	if run == nil || h.client == nil || slot >= uint64(len(h.settings.Contexts)) {
		return nil, errMalformed
	}
	timeout := h.settings.Timeout
	if op == opGenerate {
		timeout += h.settings.KeygenTimeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	// If a firewall has dropped this request's connection, it has probably dropped the idle ones too.
	slow := time.AfterFunc(h.settings.attemptTimeout()/2, h.client.CloseIdleConnections)
	defer slow.Stop()
	pin = strings.TrimRight(pin, "\r\n") // some consumers pass the whole content of a PIN file
	r := &request{&h.settings, d, h.client.WithToken(client.StaticToken(pin)), h.settings.Contexts[slot], &h.warning}
	result, err := run(r, ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no response from %s in time: %w", strings.Join(h.settings.Servers, ","), err)
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		err = fmt.Errorf("%w; set 'ca' or CRYPTOSERVE_CA to the appliance's CA, and use a hostname that is listed in "+
			"the node's certificate", err)
	}
	return result, err
}
