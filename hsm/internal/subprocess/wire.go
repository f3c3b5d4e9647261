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

// Both directions carry frames:
//
//	length (4) || number (8) || message
//
// The length counts the message. A reply has the number of its request, and replies come in any order. All numbers are big-endian: 8
// bytes, and 4 for the length of a byte string or list. There is one way to write each message. Both ends are the same program, so there
// is no version.
const (
	frameHeaderBytes = 4 + 8
	// maxFrame has room for a message and associated data of 16 MiB each, the most that package hsm sends.
	maxFrame = 33 << 20
)

var errFrame = errors.New("malformed message")

// readFrame returns the next message, in memory of its own. io.EOF means that the other side closed the socket between two frames.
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
		return 0, nil, fmt.Errorf("%w: a frame of %d bytes", errFrame, n)
	}
	number = binary.BigEndian.Uint64(head[4:])
	_, _ = r.Discard(frameHeaderBytes) // it is there
	message = make([]byte, n)
	if _, err := io.ReadFull(r, message); err != nil {
		return 0, nil, io.ErrUnexpectedEOF
	}
	return number, message, nil
}

type message interface{ append([]byte) []byte }

// sender writes the messages of many goroutines to one connection. What they add while one of them writes goes out together.
type sender struct {
	to *os.File

	mu     sync.Mutex
	frames []byte // that are not sent yet

	writing sync.Mutex
	spare   []byte
}

// add leaves a message for the next flush.
func (s *sender) add(number uint64, m message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	begin := len(s.frames)
	s.frames = m.append(append(s.frames, make([]byte, frameHeaderBytes)...))
	frame := s.frames[begin:]
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-frameHeaderBytes)) // #nosec G115 -- the other side refuses what is too long
	binary.BigEndian.PutUint64(frame[4:], number)
}

// flush sends what was added, unless somebody else has begun to.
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

// tryFlush is flush for somebody who must not wait for the other side to read. It reports whether nothing is left; else flush has to be
// called, which also tells what went wrong.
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

// take returns what was added. Whoever writes may call it.
func (s *sender) take() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	frames := s.frames
	s.frames, s.spare = s.spare, nil
	return frames
}

// zeroize leaves nothing of sent messages in memory: there may be a PIN. Whoever writes may call it.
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

// bufferSize is what is read at once, and the most memory that is kept for the next message.
const bufferSize = 16 << 10

// call is a method of p11.Module.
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
	callEnd // one more than the last
)

// request is one call. Each call uses the fields that it needs, and leaves the others zero.
type request struct {
	call      call
	session   pkcs11.SessionHandle
	object    pkcs11.ObjectHandle // that is used
	other     pkcs11.ObjectHandle // that is wrapped
	slot      uint
	number    uint // flags, a type of user or mechanism, a length
	mechanism p11.Mechanism
	data      []byte // a message, a PIN
	label     []byte // or the next PIN
	template  []*pkcs11.Attribute
	public    []*pkcs11.Attribute // of the public half of a pair
}

// reply is the outcome of a call. Each call uses the fields that it needs.
type reply struct {
	code       uint   // CKR code; CKR_OK also goes with an error that has none
	text       []byte // of such an error
	initFailed bool   // it is a p11.InitError
	session    pkcs11.SessionHandle
	object     pkcs11.ObjectHandle
	public     pkcs11.ObjectHandle // public half of a pair
	numbers    []uint              // slots, mechanisms
	objects    []pkcs11.ObjectHandle
	template   []*pkcs11.Attribute
	data       []byte
	nonce      []byte
	structure  []byte // pkcs11.Info and its likes, JSON
}

// Which parameters of a mechanism follow.
const (
	plainParameter = iota
	gcmParameters
	oaepParameters
	ecdhParameters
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
		return nil, fmt.Errorf("%w: there is no call %d", errFrame, c)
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
	default:
		w.number(plainParameter)
		w.bytes(m.Parameter)
	}
}

// parser takes fields off a message. After the first that is cut off or wrong it is bad, and all others are zero.
type parser struct {
	rest []byte
	bad  bool
}

func (p *parser) end() error {
	if p.bad {
		return errFrame
	}
	if len(p.rest) > 0 {
		return fmt.Errorf("%w: %d bytes too many", errFrame, len(p.rest))
	}
	return nil
}

// take returns the next n bytes, without room behind them to append to.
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

// count returns the length of a list whose items have at least size bytes each.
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
	default:
		p.bad = true
	}
	return m
}
