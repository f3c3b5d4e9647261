package main

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/sys/certfile"
	"cryptoserve/tools/dev/testenv"
	"cryptoserve/tools/dev/testkeys"
)

const (
	helperName  = "cryptoserve-pkcs11"
	libraryName = "libcryptoserve-pkcs11.so"
)

var buildDir string

// TestMain makes the test binary the helper if the library starts it.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == helperName {
		main()
		return
	}
	buildDir = must(os.MkdirTemp("", "pkcs11"))
	code := m.Run()
	_ = os.RemoveAll(buildDir)
	os.Exit(code)
}

func run(program string, args ...string) (string, error) {
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", program, err, out)
	}
	return string(out), err
}

func buildLibrary(name string, flags ...string) (string, error) {
	for _, file := range append(must(filepath.Glob("module/*")), must(filepath.Glob("testdata/*.[ch]"))...) {
		must(os.ReadFile(file)) // makes a change invalidate the cached test result
	}
	path := filepath.Join(buildDir, name)
	args := []string{path, "-Werror", `-DCONFIG_FILE="` + buildDir + `/none"`}
	_, err := run("module/build.sh", append(args, flags...)...)
	return path, err
}

var releaseLibrary = sync.OnceValues(func() (string, error) { return buildLibrary("release.so") })

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func code(err error) pkcs11.Error {
	rv, _ := errors.AsType[pkcs11.Error](err)
	return rv
}

func wantCode(t testing.TB, err error, want pkcs11.Error) {
	t.Helper()
	if code(err) != want {
		t.Errorf("got %v, want %v", err, want)
	}
}

// site is a fake cluster and a directory with the library, its helper and its configuration.
type site struct {
	*fake
	t    testing.TB
	node *httptest.Server
	dir  string
}

func newSite(t *testing.T, build func() (string, error), config string) *site {
	t.Helper()
	testenv.Slow(t)
	library, err := build()
	noError(t, err)
	s := &site{fake: newFake(), t: t, dir: must(filepath.EvalSymlinks(t.TempDir()))}
	s.node = s.startNode(t)
	s.write(libraryName, string(must(os.ReadFile(library))))
	noError(t, os.Symlink(must(os.Executable()), s.path(helperName)))
	s.configure(s.node.URL, certfile.EncodePEM(s.node.Certificate()), config)
	return s
}

func (s *site) configure(server string, ca []byte, config string) {
	s.write("ca.pem", string(ca))
	s.write("config.yaml", "servers: ["+server+"]\nca: ca.pem\ncontexts: [general]\nlog_file: log\n"+config)
	s.t.Setenv("CRYPTOSERVE_PKCS11_CONFIG", s.path("config.yaml"))
	for _, name := range []string{"SERVER", "CA", "CONTEXT"} {
		s.t.Setenv("CRYPTOSERVE_"+name, "")
	}
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

func (s *site) write(name, text string) {
	noError(s.t, os.WriteFile(s.path(name), []byte(text), 0o600))
}

func (s *site) wantLog(text string) {
	s.t.Helper()
	log, _ := os.ReadFile(s.path("log"))
	if !strings.Contains(string(log), text) || strings.Contains(string(log), testPIN) {
		s.t.Errorf("want %q and no PIN in the log:\n%s", text, log)
	}
}

// killHelpers kills the processes that were started from this site's directory, and returns their number.
func (s *site) killHelpers() (killed int) {
	for _, file := range must(filepath.Glob("/proc/[0-9]*/cmdline")) {
		if line, _ := os.ReadFile(file); string(line) == s.path(helperName)+"\x00serve\x00" {
			_ = syscall.Kill(must(strconv.Atoi(filepath.Base(filepath.Dir(file)))), syscall.SIGKILL)
			killed++
		}
	}
	return killed
}

// token is a read-write session.
type token struct {
	*pkcs11.Ctx
	t       testing.TB
	slot    uint
	session pkcs11.SessionHandle
}

func load(t testing.TB, library string) *pkcs11.Ctx {
	t.Helper()
	module := pkcs11.New(library)
	if module == nil {
		t.Fatalf("cannot load %s", library)
	}
	t.Cleanup(func() {
		_ = module.Finalize()
		module.Destroy()
	})
	return module
}

func (s *site) open() *token {
	s.t.Helper()
	k := &token{Ctx: load(s.t, s.path(libraryName)), t: s.t}
	noError(s.t, k.Initialize())
	k.session = must(k.OpenSession(0, pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION))
	return k
}

func (s *site) login() *token { return s.loginWith(testPIN) }

func (s *site) loginWith(pin string) *token {
	s.t.Helper()
	k := s.open()
	noError(s.t, k.Login(k.session, pkcs11.CKU_USER, pin))
	return k
}

// attrs builds a template from types and values.
func attrs(pairs ...any) (list []*pkcs11.Attribute) {
	for i := 0; i < len(pairs); i += 2 {
		list = append(list, pkcs11.NewAttribute(uint(pairs[i].(int)), pairs[i+1]))
	}
	return list
}

func mech(kind uint, parameter any) []*pkcs11.Mechanism {
	return []*pkcs11.Mechanism{pkcs11.NewMechanism(kind, parameter)}
}

const p256 = "\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07"

func (k *token) generate(generator uint, public []any, private ...any) (_, _ pkcs11.ObjectHandle, _ error) {
	private = append([]any{pkcs11.CKA_TOKEN, true, pkcs11.CKA_SIGN, true}, private...)
	return k.GenerateKeyPair(k.session, mech(generator, nil), attrs(public...), attrs(private...))
}

func (k *token) ecKey(private ...any) (_, _ pkcs11.ObjectHandle) {
	k.t.Helper()
	public, key, err := k.generate(pkcs11.CKM_EC_KEY_PAIR_GEN, []any{pkcs11.CKA_EC_PARAMS, p256}, private...)
	noError(k.t, err)
	return public, key
}

func (k *token) find(pairs ...any) []pkcs11.ObjectHandle {
	k.t.Helper()
	noError(k.t, k.FindObjectsInit(k.session, attrs(pairs...)))
	found, _, err := k.FindObjects(k.session, 20000)
	noError(k.t, errors.Join(err, k.FindObjectsFinal(k.session)))
	return found
}

func (k *token) read(o pkcs11.ObjectHandle, kind int) []byte {
	k.t.Helper()
	values, err := k.GetAttributeValue(k.session, o, attrs(kind, nil))
	noError(k.t, err)
	return values[0].Value
}

func (k *token) sign(m []*pkcs11.Mechanism, key pkcs11.ObjectHandle, data []byte) ([]byte, error) {
	if err := k.SignInit(k.session, m, key); err != nil {
		return nil, err
	}
	return k.Sign(k.session, data)
}

func (k *token) signECDSA(key pkcs11.ObjectHandle) error {
	_, err := k.sign(mech(pkcs11.CKM_ECDSA, nil), key, make([]byte, 32))
	return err
}

func certificate(name string) *x509.Certificate {
	key := testkeys.RSA(2048, 0)
	c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, SerialNumber: big.NewInt(200)}
	return must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, c, c, key.Public(), key))))
}

func (k *token) store(der []byte, more ...any) (pkcs11.ObjectHandle, error) {
	return k.CreateObject(k.session, attrs(append([]any{
		pkcs11.CKA_CLASS, pkcs11.CKO_CERTIFICATE, pkcs11.CKA_CERTIFICATE_TYPE, pkcs11.CKC_X_509, pkcs11.CKA_TOKEN, true,
		pkcs11.CKA_VALUE, der,
	}, more...)...))
}
