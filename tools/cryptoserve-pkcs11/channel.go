package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"strings"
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

// helper holds what the channels share. Only start sets its fields.
type helper struct {
	settings      settings
	configuration []byte // the result of opConfigure; nil if the settings came from a greeting
	cluster       *cluster
	err           error // why there is no cluster
}

// greeting is a channel's first message.
type greeting struct {
	settings []byte
	learned  string
	err      error // the response to every request
}

func readGreeting(in io.Reader) (g greeting, _ error) {
	frame, err := readFrame(in)
	if err != nil {
		return g, err
	}

	d := &decoder{rest: frame}
	if d.number() != protocolVersion {
		g.err = errors.New("the library and its helper process have different versions; restart the application")
		return g, nil
	}

	g.settings = d.bytes()
	g.learned = d.text()
	g.err = d.end()
	return g, nil
}

// start takes the settings from the first channel's greeting, or else from its first request. It then serves that
// channel from the beginning, like any other. It returns only I/O errors, and leaves the others to the responses.
func (h *helper) start(first io.ReadWriteCloser) error {
	var consumed bytes.Buffer
	in := io.TeeReader(first, &consumed)

	g, err := readGreeting(in)
	if err != nil {
		return err
	}

	switch {
	case g.err != nil:
		h.err = g.err
	case len(g.settings) > 0:
		h.err = h.adopt(g.settings, g.learned)
	default:
		frame, err := readFrame(in)
		if err != nil {
			return err
		}
		h.err = h.configure(&decoder{rest: frame})
	}

	go h.serveAndClose(io.MultiReader(&consumed, first), first)
	return nil
}

func (h *helper) configure(d *decoder) (err error) {
	if op, _, _ := d.header(); op != opConfigure {
		return errMalformed
	}

	h.configuration, err = configure(d)
	if err != nil {
		return err
	}

	result := decoder{rest: h.configuration}
	return h.adopt(result.bytes(), "")
}

func (h *helper) adopt(encoded []byte, learned string) error {
	err := json.Unmarshal(encoded, &h.settings)
	if err != nil || len(h.settings.Contexts) == 0 {
		return err
	}

	h.cluster, err = newCluster(h.settings, learned)
	return err
}

func (h *helper) serveAndClose(in io.Reader, out io.WriteCloser) {
	h.serveChannel(bufio.NewReader(in), out)
	_ = out.Close()
}

// serveChannel responds to requests until the channel closes. It ignores the greeting's settings.
func (h *helper) serveChannel(in io.Reader, out io.Writer) {
	g, err := readGreeting(in)
	if err != nil {
		return
	}

	reported := g.learned
	var warning atomic.Pointer[string]
	for {
		frame, err := readFrame(in)
		if err != nil {
			return
		}

		var result []byte
		if err = cmp.Or(g.err, h.err); err == nil {
			result, err = h.handle(&decoder{rest: frame}, &warning)
		}
		clear(frame) // it holds the PIN
		if err != nil {
			result = nil
		}

		var learned string
		warnings := []*string{warning.Swap(nil)}
		if h.cluster != nil {
			warnings = append(warnings, h.cluster.warning.Swap(nil))
			if latest := *h.cluster.learned.Load(); latest != reported {
				learned = latest
				reported = latest
			}
		}

		response := encoder{}.number(returnCode(err)).text(logMessage(err, warnings)).text(learned).bytes(result)
		if _, err := out.Write(encoder{}.bytes(response)); err != nil {
			return
		}
	}
}

// logMessage joins an error and warnings, any of which may be nil, in one line.
func logMessage(err error, warnings []*string) string {
	var parts []string
	if err != nil {
		parts = append(parts, err.Error())
	}
	for _, warning := range warnings {
		if warning != nil {
			parts = append(parts, "warning: "+*warning)
		}
	}

	return strings.ReplaceAll(strings.Join(parts, "; "), "\n", "; ")
}

// request is one operation on a token.
type request struct {
	*settings
	args    *decoder
	api     *client.Client // presents the PIN
	context string
	warning *atomic.Pointer[string] // for this request's response
	pin     string
}

var operations = map[uint64]func(*request, context.Context) ([]byte, error){
	opLogin: (*request).login, opFind: (*request).find, opDigest: (*request).digest, opSign: (*request).sign,
	opGenerate: (*request).generate, opCreate: (*request).create, opSet: (*request).set, opDestroy: (*request).destroy,
	opFindPublic: (*request).findPublic,
}

func (h *helper) handle(d *decoder, warning *atomic.Pointer[string]) ([]byte, error) {
	op, slot, pin := d.header()
	// Threads may initialize the library concurrently. They all get the first result, whatever files they name.
	if op == opConfigure && h.configuration != nil {
		return h.configuration, nil
	}

	run := operations[op]
	if run == nil || slot >= uint64(len(h.settings.Contexts)) {
		return nil, errMalformed
	}
	timeout := h.settings.Timeout
	switch op {
	case opGenerate:
		timeout += h.settings.KeygenTimeout
	case opDestroy:
		timeout += revocationWait
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()

	api := h.cluster.current(ctx)
	// If a firewall has dropped this request's connection, it has probably dropped the idle ones too.
	slow := time.AfterFunc(h.settings.attemptTimeout()/2, api.CloseIdleConnections)
	defer slow.Stop()
	pin = strings.TrimRight(pin, "\r\n") // some consumers pass the whole content of a PIN file
	r := &request{&h.settings, d, api.WithToken(client.StaticToken(pin)), h.settings.Contexts[slot], warning, pin}
	result, err := run(r, ctx)
	return result, r.explain(err)
}
