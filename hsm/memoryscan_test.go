package hsm

import (
	"bufio"
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"github.com/miekg/pkcs11"
	"golang.org/x/sys/unix"

	"cryptoserve/tools/dev/testenv"
)

// maskedKey represents a key as two XOR shares, so that the key itself is never in this process's memory.
type maskedKey struct{ one, two [keyBytes]byte }

// at returns byte i of the key. Callers must not store the bytes contiguously.
func (m *maskedKey) at(i int) byte { return m.one[i] ^ m.two[i] }

// form is an encoding of the key, accessible only one byte at a time.
type form struct {
	name   string
	length int
	at     func(i int) byte
}

func (m *maskedKey) forms() []form {
	sixBits := func(i int) byte {
		first, shift := i*6/8, 10-i*6%8
		pair := uint16(m.at(first)) << 8
		if first+1 < keyBytes {
			pair |= uint16(m.at(first + 1))
		}
		return byte(pair >> shift & 63)
	}
	forms := []form{{"raw", keyBytes, m.at}, {"reversed", keyBytes, func(i int) byte { return m.at(keyBytes - 1 - i) }}}
	for name, digits := range map[string]string{"hex": "0123456789abcdef", "HEX": "0123456789ABCDEF"} {
		forms = append(forms, form{name, 2 * keyBytes, func(i int) byte { return digits[m.at(i/2)>>(4*(1-i%2))&15] }})
	}
	for name, alphabet := range map[string]string{
		"base64":    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/",
		"base64url": "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_",
	} {
		// The first 42 characters are the same with and without padding.
		forms = append(forms, form{name, 42, func(i int) byte { return alphabet[sixBits(i)] }})
	}
	return forms
}

// find returns the offsets of the encoded key in b. It compares byte by byte to avoid creating a copy of the key.
func (f *form) find(b []byte) (found []int) {
	first, second := f.at(0), f.at(1)
	for from := 0; ; {
		i := bytes.IndexByte(b[from:], first)
		if i < 0 || from+i+f.length > len(b) {
			return found
		}
		at := from + i
		from = at + 1
		if b[at+1] != second {
			continue
		}
		n := 2
		for n < f.length && b[at+n] == f.at(n) {
			n++
		}
		if n == f.length {
			found = append(found, at)
		}
	}
}

// scan searches the writable memory of this process, excluding its own read buffer, for every encoding of the key. Each
// result names the mapping that contains the match.
func (m *maskedKey) scan(tb testing.TB) (found []string, scanned int) {
	tb.Helper()
	window, err := unix.Mmap(-1, 0, 1<<20, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		tb.Fatal(err)
	}
	defer func() { _ = unix.Munmap(window) }()
	own := uint64(uintptr(unsafe.Pointer(&window[0])))
	memory, err := os.Open("/proc/self/mem")
	if err != nil {
		tb.Fatal(err)
	}
	defer memory.Close()
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		tb.Fatal(err)
	}
	forms := m.forms()
	lines := bufio.NewScanner(bytes.NewReader(maps))
	for lines.Scan() {
		var begin, end uint64
		var rights string
		if _, err := fmt.Sscanf(lines.Text(), "%x-%x %s", &begin, &end, &rights); err != nil {
			tb.Fatal(err)
		}
		if !strings.HasPrefix(rights, "rw") {
			continue
		}
		const overlap = 2 * keyBytes
		for at := begin; at < end; at += uint64(len(window) - overlap) {
			n := min(uint64(len(window)), end-at)
			if at < own+uint64(len(window)) && own < at+n {
				if own+uint64(len(window)) >= end && own <= at {
					break // only the window remains
				}
				// The kernel merged the window with adjacent mappings. Scan the part before the window, then continue
				// after it.
				if at >= own {
					at = own + uint64(overlap)
					continue
				}
				n = own - at
			}
			got, err := memory.ReadAt(window[:n], int64(at)) // #nosec G115 -- an address of this process
			if err != nil {
				break // unreadable or since unmapped
			}
			scanned += got
			for i := range forms {
				for _, offset := range forms[i].find(window[:got]) {
					found = append(found, fmt.Sprintf("%s at 0x%x in %s", forms[i].name, at+uint64(offset), lines.Text()))
				}
			}
			clear(window[:got])
		}
	}
	return found, scanned
}

// makeKnownMaster provisions a token with a known master key. The key is imported because a generated key cannot be
// read.
func makeKnownMaster(o childRequest) error {
	ctx := context.Background()
	t, err := Open(ctx, o.config())
	if err != nil {
		return err
	}
	key := make([]byte, keyBytes)
	for i := range key {
		key[i] = o.Masked[i] ^ o.Mask[i]
	}
	err = t.do(ctx, "test", func(s *session) error {
		for i := 1; i < len(keySpecs); i++ {
			if _, err := t.generate(s, &keySpecs[i]); err != nil {
				return err
			}
		}
		master := object{class: keySpecs[0].private.class, attributes: replacedAll(keySpecs[0].private.attributes, key)}
		_, err = t.module.CreateObject(s.handle, master.template(LabelMaster))
		return err
	})
	return errors.Join(err, t.Load(ctx), t.Close(ctx))
}

// replacedAll returns a copy of rows with CKA_VALUE_LEN replaced by a CKA_VALUE of value.
func replacedAll(rows []attribute, value []byte) []attribute {
	rows = append([]attribute(nil), rows...)
	for i := range rows {
		if rows[i].typ == pkcs11.CKA_VALUE_LEN {
			rows[i] = attribute{"CKA_VALUE", pkcs11.CKA_VALUE, value}
		}
	}
	return rows
}

// newKnownDonor returns an unopened token with a known master key. Its store also holds the joiner's token.
func newKnownDonor(tb testing.TB) (*fixture, *maskedKey) {
	tb.Helper()
	var key maskedKey
	for _, half := range [][]byte{key.one[:], key.two[:]} {
		if _, err := rand.Read(half); err != nil {
			tb.Fatal(err)
		}
	}
	_, joiner := newPair(tb)
	if err := joiner.initToken("known", testSOPIN, testPIN); err != nil {
		tb.Fatal(err)
	}
	if err := child(tb.Context(), "known master", childRequest{Module: joiner.cfg.Module, Env: joiner.cfg.Env, Token: "known",
		PIN: []byte(testPIN), Masked: key.one[:], Mask: key.two[:]}); err != nil {
		tb.Fatal(err)
	}
	return durableFixture(tb, joiner.cfg.Module, joiner.store, "known"), &key
}

// TestTransferHidesTheMasterKey runs both sides of a key transfer in this process, with a master key that the test
// holds only in masked form. Between calls, the key must not appear in process memory (including the module's), in the
// transferred data or in the token files. TestMasterKeyIsInTheModuleOnly covers the module's memory during a call.
func TestTransferHidesTheMasterKey(t *testing.T) {
	testenv.Slow(t)
	testenv.HeavyUnderRace(t)
	giver, key := newKnownDonor(t)
	joiner := durableFixture(t, giver.cfg.Module, giver.store, joinerLabel)
	giver.loadInProcess(t)
	joiner.loadInProcess(t)
	look := func(when string) {
		t.Helper()
		found, scanned := key.scan(t)
		for _, f := range found {
			t.Errorf("%s: the master key is in memory: %s", when, f)
		}
		if scanned < 4<<20 {
			t.Errorf("%s: only %d bytes of memory were looked at", when, scanned)
		}
	}

	if err := giver.open(t).Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	look("loaded")
	transfer, err := giver.TransferKeys(t.Context(), transferTemplate.join.Join, transferTemplate.join.OAEPHash,
		func(ctx context.Context, label string) error {
			defer look("while the officer works")
			return giver.officer(transferTemplate.join.Join)(ctx, label)
		})
	if err != nil {
		t.Fatal(err)
	}
	look("wrapped")
	giver.closeNow(t)
	if err := joiner.open(t).ReceiveKeys(t.Context(), transfer); err != nil {
		t.Fatal(err)
	}
	look("received")
	derived := joiner.mustExpand(t)
	joiner.closeNow(t)
	look("closed")

	// Search the transferred data, the logs and the token files.
	texts := map[string][]byte{"wire": bytes.Join([][]byte{transfer.Master, transfer.WrapPrivate, transfer.WrapSecret,
		transfer.KeyCheckValues.Master}, nil), "log": append(giver.log.b.Bytes(), joiner.log.b.Bytes()...)}
	for _, path := range objectFiles(t, joiner) {
		raw, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		texts[path] = raw
	}
	for name, text := range texts {
		for _, f := range key.forms() {
			if len(f.find(text)) > 0 {
				t.Errorf("the master key is in %s, %s", name, f.name)
			}
		}
	}

	// As a positive control, unmask the key, confirm that the joiner received it, and check that the scan finds every
	// encoding.
	raw := make([]byte, keyBytes)
	for i := range raw {
		raw[i] = key.at(i)
	}
	mac := hmac.New(sha256.New, raw)
	mac.Write([]byte("info\x01"))
	if !bytes.Equal(mac.Sum(nil), derived) {
		t.Fatal("the joiner has another master key")
	}
	copies := []any{&raw, hex.EncodeToString(raw), strings.ToUpper(hex.EncodeToString(raw)), base64.StdEncoding.EncodeToString(raw),
		base64.RawURLEncoding.EncodeToString(raw)}
	withSession(t, joiner.open(t), func(s *session) {
		// The scan must also cover the module's memory. Put the key there as an object label, which the module does not
		// protect.
		public := append(secretTemplate(false, false, true), pkcs11.NewAttribute(pkcs11.CKA_VALUE, make([]byte, keyBytes)),
			pkcs11.NewAttribute(pkcs11.CKA_LABEL, raw))
		public[3] = pkcs11.NewAttribute(pkcs11.CKA_PRIVATE, false)
		if _, err := joiner.module.CreateObject(s.handle, public); err != nil {
			t.Fatal(err)
		}
		found, _ := key.scan(t)
		for _, name := range []string{"raw", "hex", "HEX", "base64", "base64url"} {
			if !strings.Contains(strings.Join(found, "\n"), name+" at") {
				t.Errorf("the search does not find %s", name)
			}
		}
		places := map[string]bool{}
		for _, f := range found {
			if name, mapping, _ := strings.Cut(f, " in "); strings.HasPrefix(name, "raw") {
				places[mapping] = true
			}
		}
		if len(places) < 2 {
			t.Errorf("the search does not find the copy that the module has: %v", found)
		}
	})
	runtime.KeepAlive(copies)
}

// During a call, the module holds the plaintext key in its own memory and zeroizes it afterwards (measured: one to
// three copies in malloc arenas and on its stacks during C_Sign and C_WrapKey, none between calls). The key must never
// be on the Go heap, or anywhere in a process that does not load the module.
func TestMasterKeyIsInTheModuleOnly(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t) // it would also have to scan the shadow memory of the race detector
	for _, in := range []bool{true, false} {
		t.Run(fmt.Sprintf("in process %v", in), func(t *testing.T) { masterKeyIsInTheModuleOnly(t, in) })
	}
}

func masterKeyIsInTheModuleOnly(t *testing.T, inProcess bool) {
	giver, key := newKnownDonor(t)
	if inProcess {
		giver.loadInProcess(t)
	}
	if err := giver.open(t).Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var workers sync.WaitGroup
	for range 2 {
		workers.Go(func() {
			for ctx.Err() == nil {
				_, _ = giver.Expand(ctx, []byte("info"), 32) // the last call may fail on cancellation
				time.Sleep(time.Millisecond)
			}
		})
	}
	heap := uint64(uintptr(unsafe.Pointer(new([64 << 10]byte))))
	for range 4 {
		if _, err := giver.TransferKeys(t.Context(), transferTemplate.join.Join, SHA1, giver.officer(transferTemplate.join.Join)); err != nil {
			t.Error(err)
		}
		found, _ := key.scan(t)
		for _, f := range found {
			var name string
			var at uint64
			if _, err := fmt.Sscanf(f, "%s at 0x%x", &name, &at); err != nil {
				t.Fatal(err)
			}
			if distance := max(at, heap) - min(at, heap); !inProcess || name != "raw" || distance < 64<<30 {
				t.Errorf("the master key is in the memory of this process: %s", f)
			}
		}
	}
	cancel()
	workers.Wait()
	if found, _ := key.scan(t); len(found) > 0 {
		t.Errorf("left after the work: %v", found)
	}
}
