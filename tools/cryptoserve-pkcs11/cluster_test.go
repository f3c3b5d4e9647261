package main

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/sys/certfile"
)

func TestChangedCAFileTakesEffect(t *testing.T) {
	s := newSite(t, releaseLibrary, "")
	right := string(certfile.EncodePEM(s.node.Certificate()))
	wrong := string(certfile.EncodePEM(certificate("other")))

	s.write("ca.pem", wrong)
	k := s.open()
	wantCode(t, k.Login(k.session, pkcs11.CKU_USER, testPIN), pkcs11.CKR_DEVICE_ERROR)

	s.write("ca.pem", wrong+right)
	noError(t, k.Login(k.session, pkcs11.CKU_USER, testPIN))
	_, key := k.ecKey()

	s.killHelpers() // the library gives the next one the original CA
	noError(t, k.signECDSA(key))

	s.write("next.pem", wrong)
	noError(t, os.Rename(s.path("next.pem"), s.path("ca.pem")))
	wantCode(t, k.signECDSA(key), pkcs11.CKR_DEVICE_ERROR) // despite the open connection
}

func TestChangedCAFileKeepsLearnedNodes(t *testing.T) {
	s := newSite(t, releaseLibrary, "")
	s.startNode(t) // not configured
	k := s.login()
	_, key := k.ecKey()

	s.write("ca.pem", string(certfile.EncodePEM(s.node.Certificate(), certificate("other"))))
	s.node.Close()
	noError(t, k.signECDSA(key))
}

func TestUnusableCAFileKeepsPreviousCAs(t *testing.T) {
	s := newSite(t, releaseLibrary, "")
	k := s.login()
	_, key := k.ecKey()

	path := s.path("ca.pem")
	for i, damage := range []func() error{
		func() error { return os.Truncate(path, 100) },
		func() error { return os.Truncate(path, 0) },
		func() error { return os.Remove(path) },
		func() error { return syscall.Mkfifo(path, 0o600) },
	} {
		s.write("log", "")
		noError(t, damage())
		noError(t, k.signECDSA(key))
		noError(t, k.signECDSA(key))

		log := string(must(os.ReadFile(s.path("log"))))
		if strings.Count(log, "cannot reread the CA file") != 1 {
			t.Errorf("damage %d: want one warning, got %q", i, log)
		}
	}
}
