package subprocess

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/internal/keystore"
	"cryptoserve/hsm/internal/p11"
)

// server runs in the helper process and dispatches requests to the module.
type server struct {
	load   func(path, parameters string) (p11.Module, error)
	module p11.Module                     // set by callLoad, which runs before all other calls
	store  atomic.Pointer[keystore.Store] // set by callOpenStore

	out   sender
	ended chan error // receives the first worker's exit error

	// readMu guards in.
	readMu         sync.Mutex
	in             *bufio.Reader
	fastMechanisms sync.Map     // mechanisms whose last signature took less than inlineCallLimit
	idle           atomic.Int32 // workers waiting for readMu
}

func newServer(conn *os.File, load func(path, parameters string) (p11.Module, error)) *server {
	return &server{load: load, in: bufio.NewReaderSize(conn, bufferSize), out: sender{to: conn}, ended: make(chan error, 1)}
}

// serve handles requests until the daemon closes the connection or sends a malformed message.
func (s *server) serve() error {
	go s.work()
	return <-s.ended
}

// work handles requests until the connection closes.
func (s *server) work() {
	var err error
	for err == nil {
		err = s.next()
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	select {
	case s.ended <- err:
	default:
	}
}

// inlineCallLimit is roughly the time that it takes to wake another goroutine. The goroutine that reads requests runs
// signing calls itself if they are faster than this, because handing them off would save no time.
const inlineCallLimit = 50 * time.Microsecond

// next reads and handles one request. Another worker takes over reading while the call runs.
func (s *server) next() error {
	s.idle.Add(1)
	s.readMu.Lock()
	s.idle.Add(-1)
	number, r, message, err := s.read()
	if err == nil && s.idle.Load() == 0 {
		go s.work()
	}
	s.readMu.Unlock()
	if err != nil {
		return err
	}
	if err := s.out.flush(); err != nil || r == nil {
		return err
	}
	begin := time.Now()
	a := s.handle(r)
	if r.call == callSign && time.Since(begin) < inlineCallLimit {
		s.fastMechanisms.Store(r.mechanism.Type, true)
	}
	clear(message) // may contain a PIN
	return s.out.send(number, a)
}

// read returns the next request that needs a worker. The request r points into the returned message buffer. Fast
// signing requests (see inlineCallLimit) need no worker: read handles them itself and sends their replies in a batch.
//
// If sending those replies would block, read returns a nil request. The reading goroutine must never block on a write,
// or the daemon could be unable to send and the two processes could deadlock.
func (s *server) read() (number uint64, r *request, message []byte, err error) {
	added := false
	for {
		if added && s.in.Buffered() == 0 {
			if !s.out.tryFlush() {
				return 0, nil, nil, nil
			}
			added = false
		}
		if number, message, err = readFrame(s.in); err != nil {
			return 0, nil, nil, err
		}
		if r, err = parseRequest(message); err != nil {
			return 0, nil, nil, err
		}
		if _, quick := s.fastMechanisms.Load(r.mechanism.Type); !quick || r.call != callSign {
			return number, r, message, nil
		}
		begin := time.Now()
		s.out.add(number, s.handle(r))
		added = true
		if time.Since(begin) > inlineCallLimit {
			s.fastMechanisms.Delete(r.mechanism.Type)
		}
	}
}

func (s *server) handle(r *request) *reply {
	a := &reply{}
	if err := s.dispatch(r, a); err != nil {
		return errorReply(err)
	}
	return a
}

// errorReply converts an error to a reply.
func errorReply(err error) *reply {
	var early *p11.InitError
	r := &reply{initFailed: errors.As(err, &early)}
	if code, ok := errors.AsType[pkcs11.Error](err); ok {
		r.code = uint(code)
	} else {
		r.text = []byte(err.Error())
	}
	return r
}

// dispatch calls the module and fills in the reply.
func (s *server) dispatch(r *request, a *reply) (err error) {
	m := s.module
	if m == nil && r.call != callLoad {
		return pkcs11.Error(pkcs11.CKR_CRYPTOKI_NOT_INITIALIZED)
	}
	switch r.call {
	case callLoad:
		s.module, err = s.load(string(r.data), string(r.label))
	case callInitialize:
		err = m.Initialize()
	case callFinalize:
		err = m.Finalize()
	case callGetInfo:
		a.structure, err = encodeStruct(m.GetInfo())
	case callGetSlotList:
		a.numbers, err = m.GetSlotList(r.number != 0)
	case callGetTokenInfo:
		a.structure, err = encodeStruct(m.GetTokenInfo(r.slot))
	case callGetMechanismList:
		a.numbers, err = m.GetMechanismList(r.slot)
	case callGetMechanismInfo:
		a.structure, err = encodeStruct(m.GetMechanismInfo(r.slot, r.number))
	case callInitToken:
		err = m.InitToken(r.slot, r.data, string(r.label))
	case callInitPIN:
		err = m.InitPIN(r.session, r.data)
	case callSetPIN:
		err = m.SetPIN(r.session, r.data, r.label)
	case callOpenSession:
		a.session, err = m.OpenSession(r.slot, r.number)
	case callCloseSession:
		err = m.CloseSession(r.session)
	case callLogin:
		err = m.Login(r.session, r.number, r.data)
		if store := s.store.Load(); store != nil && err == nil {
			err = store.ShareLogin(r.number, r.data)
		}
	case callLogout:
		err = m.Logout(r.session)
	case callFind:
		a.objects, err = m.Find(r.session, r.template)
	case callGetAttributeValue:
		a.template, err = m.GetAttributeValue(r.session, r.object, r.template)
	case callSetAttributeValue:
		err = m.SetAttributeValue(r.session, r.object, r.template)
	case callCreateObject:
		a.object, err = m.CreateObject(r.session, r.template)
	case callCopyObject:
		a.object, err = m.CopyObject(r.session, r.object, r.template)
	case callDestroyObject:
		err = m.DestroyObject(r.session, r.object)
	case callGenerateKey:
		a.object, err = m.GenerateKey(r.session, r.mechanism, r.template)
	case callGenerateKeyPair:
		a.public, a.object, err = m.GenerateKeyPair(r.session, r.mechanism, r.public, r.template)
	case callWrapKey:
		a.data, err = m.WrapKey(r.session, r.mechanism, r.object, r.other)
	case callUnwrapKey:
		a.object, err = m.UnwrapKey(r.session, r.mechanism, r.object, r.data, r.template)
	case callDeriveKey:
		a.object, err = m.DeriveKey(r.session, r.mechanism, r.object, r.template)
	case callDecapsulateKey:
		a.object, err = m.DecapsulateKey(r.session, r.mechanism, r.object, r.data, r.template)
	case callSign:
		a.data, err = m.Sign(r.session, r.mechanism, r.object, r.data)
	case callEncrypt:
		a.data, err = m.Encrypt(r.session, r.mechanism, r.object, r.data)
		if r.mechanism.GCM != nil {
			a.nonce = r.mechanism.GCM.Nonce
		}
	case callDecrypt:
		a.data, err = m.Decrypt(r.session, r.mechanism, r.object, r.data)
	case callGenerateRandom:
		a.data, err = m.GenerateRandom(r.session, int(r.number)) // #nosec G115 -- a length from the peer process
	case callOpenStore, callStoreFind, callStoreExamine:
		err = s.dispatchStore(r, a)
	case callEnd: // rejected by parseRequest
	}
	return err
}

func encodeStruct[T any](v T, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return json.Marshal(v)
}
