package subprocess

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/internal/p11"
)

// The daemon and the helper process exchange frames of this form:
//
//	length (4 bytes) || request number (8 bytes) || message
//
// length is the size of the message. A reply carries the number of its request, and replies may arrive in any order.
// Integers are big-endian and 8 bytes long, except that lengths take 4 bytes. Each message has exactly one encoding.
// The protocol is unversioned because both ends run the same executable.
const (
	frameHeaderBytes = 4 + 8
	// maxFrame is the maximum message size in bytes. It allows for 16 MiB of input plus 16 MiB of associated data, the
	// most that package hsm sends in one call.
	maxFrame = 33 << 20
)

var errFrame = errors.New("malformed message")

// readFrame returns the next message in a new buffer. io.EOF means that the peer closed the socket between frames.
func readFrame(r *bufio.Reader) (number uint64, message []byte, err error) {
	head, err := r.Peek(frameHeaderBytes)
	if err != nil {
		if err == io.EOF && len(head) > 0 {
			err = io.ErrUnexpectedEOF
		}
		return 0, nil, err
	}
	n := binary.BigEndian.Uint32(head)
	if n > maxFrame {
		return 0, nil, fmt.Errorf("%w: invalid frame length of %d bytes", errFrame, n)
	}
	number = binary.BigEndian.Uint64(head[4:])
	_, _ = r.Discard(frameHeaderBytes) // already buffered by Peek
	message = make([]byte, n)
	if _, err := io.ReadFull(r, message); err != nil {
		return 0, nil, io.ErrUnexpectedEOF
	}
	return number, message, nil
}

type message interface{ append([]byte) []byte }

// sender writes messages from many goroutines to one connection. Messages added during a write are batched into the
// next write.
type sender struct {
	to *os.File

	mu     sync.Mutex
	frames []byte // not yet sent

	writing sync.Mutex
	spare   []byte
}

// add queues a message for the next flush.
func (s *sender) add(number uint64, m message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	begin := len(s.frames)
	s.frames = m.append(append(s.frames, make([]byte, frameHeaderBytes)...))
	frame := s.frames[begin:]
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-frameHeaderBytes)) // #nosec G115 -- the receiver rejects oversized frames
	binary.BigEndian.PutUint64(frame[4:], number)
}

// flush sends the queued messages, unless another goroutine has already taken them.
func (s *sender) flush() error {
	if s.empty() {
		return nil
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	frames := s.take()
	if len(frames) == 0 {
		return nil
	}
	_, err := s.to.Write(frames)
	s.zeroize(frames)
	return err
}

// tryFlush is a non-blocking flush. If it returns false, the caller must call flush, which also reports any error.
func (s *sender) tryFlush() bool {
	if s.empty() {
		return true
	}
	if !s.writing.TryLock() {
		return false
	}
	defer s.writing.Unlock()
	frames := s.take()
	n, err := syscall.SendmsgN(int(s.to.Fd()), frames, nil, nil, syscall.MSG_DONTWAIT) // #nosec G115 -- a descriptor
	if err != nil {
		n = 0
	}
	all := n == len(frames)
	if !all {
		s.mu.Lock()
		s.frames = append(bytes.Clone(frames[n:]), s.frames...)
		s.mu.Unlock()
	}
	s.zeroize(frames)
	return all
}

func (s *sender) empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.frames) == 0
}

// take removes and returns the queued frames. The caller must hold s.writing.
func (s *sender) take() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	frames := s.frames
	s.frames, s.spare = s.spare, nil
	return frames
}

// zeroize clears sent frames, which may contain a PIN, and recycles the buffer. The caller must hold s.writing.
func (s *sender) zeroize(frames []byte) {
	clear(frames)
	if cap(frames) <= bufferSize {
		s.spare = frames[:0]
	}
}

func (s *sender) send(number uint64, m message) error {
	s.add(number, m)
	return s.flush()
}

// bufferSize is the read buffer size and the largest write buffer that is reused.
const bufferSize = 16 << 10

// call identifies the p11.Module method that a request invokes.
type call uint8

const (
	callLoad call = iota + 1 // p11.Load
	callInitialize
	callFinalize
	callGetInfo
	callGetSlotList
	callGetTokenInfo
	callGetMechanismList
	callGetMechanismInfo
	callInitToken
	callInitPIN
	callOpenSession
	callCloseSession
	callLogin
	callLogout
	callFind
	callGetAttributeValue
	callSetAttributeValue
	callCreateObject
	callCopyObject
	callDestroyObject
	callGenerateKey
	callGenerateKeyPair
	callWrapKey
	callUnwrapKey
	callDeriveKey
	callSign
	callEncrypt
	callDecrypt
	callGenerateRandom
	callSetPIN
	callDecapsulateKey
	callOpenStore // this call and the next two use package keystore
	callStoreFind
	callStoreExamine
	callEnd // marks the end of the valid values
)

// request holds the arguments of one call. Unused fields are zero.
type request struct {
	call      call
	session   pkcs11.SessionHandle
	object    pkcs11.ObjectHandle // the object or key to use
	other     pkcs11.ObjectHandle // the key to wrap
	slot      uint
	number    uint // flags, user type, mechanism type or length
	mechanism p11.Mechanism
	data      []byte // input data or PIN
	label     []byte // label, module parameters or new PIN
	template  []*pkcs11.Attribute
	public    []*pkcs11.Attribute // public key template
}

// reply holds the results of one call. Unused fields are zero.
type reply struct {
	code       uint   // CKR code; CKR_OK for a non-PKCS#11 error
	text       []byte // text of a non-PKCS#11 error
	initFailed bool   // the error is a p11.InitError
	session    pkcs11.SessionHandle
	object     pkcs11.ObjectHandle
	public     pkcs11.ObjectHandle // public key of a generated key pair
	numbers    []uint              // slots, mechanisms
	objects    []pkcs11.ObjectHandle
	template   []*pkcs11.Attribute
	data       []byte
	nonce      []byte
	structure  []byte // JSON encoding of pkcs11.Info or a similar struct
}

// Tags for the type of mechanism parameters that follows.
const (
	plainParameter = iota
	gcmParameters
	oaepParameters
	ecdhParameters
	contextParameter
)

func (r *request) append(b []byte) []byte {
	w := writer(b)
	w.number(uint(r.call))
	w.number(uint(r.session))
	w.number(uint(r.object))
	w.number(uint(r.other))
	w.number(r.slot)
	w.number(r.number)
	w.mechanism(&r.mechanism)
	w.bytes(r.data)
	w.bytes(r.label)
	w.attributes(r.template)
	w.attributes(r.public)
	return w
}

func parseRequest(b []byte) (*request, error) {
	p := parser{rest: b}
	r := &request{}
	if c := p.number(); c == 0 || c >= uint(callEnd) {
		return nil, fmt.Errorf("%w: unknown call %d", errFrame, c)
	} else {
		r.call = call(c) // #nosec G115 -- a small number, see above
	}
	r.session = pkcs11.SessionHandle(p.number())
	r.object = pkcs11.ObjectHandle(p.number())
	r.other = pkcs11.ObjectHandle(p.number())
	r.slot = p.number()
	r.number = p.number()
	r.mechanism = p.mechanism()
	r.data = p.bytes()
	r.label = p.bytes()
	r.template = p.attributes()
	r.public = p.attributes()
	return r, p.end()
}

func (r *reply) append(b []byte) []byte {
	w := writer(b)
	w.number(r.code)
	w.bytes(r.text)
	w.bool(r.initFailed)
	w.number(uint(r.session))
	w.number(uint(r.object))
	w.number(uint(r.public))
	w.count(len(r.numbers))
	for _, n := range r.numbers {
		w.number(n)
	}
	w.count(len(r.objects))
	for _, o := range r.objects {
		w.number(uint(o))
	}
	w.attributes(r.template)
	w.bytes(r.data)
	w.bytes(r.nonce)
	w.bytes(r.structure)
	return w
}

func parseReply(b []byte) (*reply, error) {
	p := parser{rest: b}
	r := &reply{code: p.number(), text: p.bytes(), initFailed: p.bool()}
	r.session = pkcs11.SessionHandle(p.number())
	r.object = pkcs11.ObjectHandle(p.number())
	r.public = pkcs11.ObjectHandle(p.number())
	for range p.count(8) {
		r.numbers = append(r.numbers, p.number())
	}
	for range p.count(8) {
		r.objects = append(r.objects, pkcs11.ObjectHandle(p.number()))
	}
	r.template = p.attributes()
	r.data = p.bytes()
	r.nonce = p.bytes()
	r.structure = p.bytes()
	return r, p.end()
}

// writer appends fields to a message.
type writer []byte

func (w *writer) number(n uint) { *w = binary.BigEndian.AppendUint64(*w, uint64(n)) }

func (w *writer) bool(v bool) {
	if v {
		w.number(1)
	} else {
		w.number(0)
	}
}

func (w *writer) count(n int) { *w = binary.BigEndian.AppendUint32(*w, uint32(n)) } // #nosec G115 -- below maxFrame

func (w *writer) bytes(b []byte) {
	w.count(len(b))
	*w = append(*w, b...)
}

func (w *writer) attributes(a []*pkcs11.Attribute) {
	w.count(len(a))
	for _, a := range a {
		w.number(a.Type)
		w.bytes(a.Value)
	}
}

func (w *writer) mechanism(m *p11.Mechanism) {
	w.number(m.Type)
	switch {
	case m.GCM != nil:
		w.number(gcmParameters)
		w.bytes(m.GCM.Nonce)
		w.bytes(m.GCM.AAD)
	case m.OAEP != nil:
		w.number(oaepParameters)
		w.number(m.OAEP.HashAlg)
		w.number(m.OAEP.MGF)
		w.number(m.OAEP.SourceType)
		w.bytes(m.OAEP.SourceData)
	case m.ECDH != nil:
		w.number(ecdhParameters)
		w.number(m.ECDH.KDF)
		w.bytes(m.ECDH.SharedData)
		w.bytes(m.ECDH.PublicKeyData)
	case len(m.Context) > 0:
		w.number(contextParameter)
		w.bytes(m.Context)
	default:
		w.number(plainParameter)
		w.bytes(m.Parameter)
	}
}

// parser reads fields from a message. After a truncated or invalid field, bad is set and later fields read as zero.
type parser struct {
	rest []byte
	bad  bool
}

func (p *parser) end() error {
	if p.bad {
		return errFrame
	}
	if len(p.rest) > 0 {
		return fmt.Errorf("%w: %d trailing bytes", errFrame, len(p.rest))
	}
	return nil
}

// take returns the next n bytes, with the capacity limited to n.
func (p *parser) take(n int) []byte {
	if p.bad || n > len(p.rest) {
		p.bad, p.rest = true, nil
		return nil
	}
	b := p.rest[:n:n]
	p.rest = p.rest[n:]
	return b
}

func (p *parser) number() uint {
	if b := p.take(8); b != nil {
		return uint(binary.BigEndian.Uint64(b))
	}
	return 0
}

func (p *parser) bool() bool {
	n := p.number()
	p.bad = p.bad || n > 1
	return n == 1
}

// count reads the item count that prefixes a list. size is the minimum size of one item in bytes. If that many items
// cannot fit in the remaining bytes, count marks the message as invalid.
func (p *parser) count(size int) int {
	b := p.take(4)
	if b == nil {
		return 0
	}
	n := binary.BigEndian.Uint32(b)
	if uint64(n)*uint64(size) > uint64(len(p.rest)) { // #nosec G115 -- a small constant
		p.bad, p.rest = true, nil
		return 0
	}
	return int(n)
}

func (p *parser) bytes() []byte { return p.take(p.count(1)) }

func (p *parser) attributes() []*pkcs11.Attribute {
	var a []*pkcs11.Attribute
	for range p.count(8 + 4) {
		a = append(a, &pkcs11.Attribute{Type: p.number(), Value: p.bytes()})
	}
	return a
}

func (p *parser) mechanism() p11.Mechanism {
	m := p11.Mechanism{Type: p.number()}
	switch p.number() {
	case plainParameter:
		m.Parameter = p.bytes()
	case gcmParameters:
		m.GCM = &p11.GCM{Nonce: p.bytes(), AAD: p.bytes()}
	case oaepParameters:
		m.OAEP = &pkcs11.OAEPParams{HashAlg: p.number(), MGF: p.number(), SourceType: p.number(), SourceData: p.bytes()}
	case ecdhParameters:
		m.ECDH = &pkcs11.ECDH1DeriveParams{KDF: p.number(), SharedData: p.bytes(), PublicKeyData: p.bytes()}
	case contextParameter:
		m.Context = p.bytes()
		p.bad = p.bad || len(m.Context) == 0 // an empty context is encoded as plainParameter
	default:
		p.bad = true
	}
	return m
}
