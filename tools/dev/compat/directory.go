package compat

import (
	"crypto/tls"
	"net"
	"path/filepath"
	"strconv"
	"sync/atomic"

	ber "github.com/go-asn1-ber/asn1-ber"

	"cryptoserve/api/server/signin/ldap/ldaptest"
)

// directoryUser is the only entry of the mock directory.
const directoryUser = "lena"

// LDAP protocol operations (RFC 4511 section 4.2 and 4.5).
const (
	ldapBindRequest   ber.Tag = 0
	ldapBindResponse  ber.Tag = 1
	ldapSearchRequest ber.Tag = 3
	ldapSearchEntry   ber.Tag = 4
	ldapSearchDone    ber.Tag = 5
)

// startDirectory starts a mock LDAPS server that accepts every bind and returns directoryUser for every search. That is
// enough for one login, and a recording then does not need slapd. The certificate is server.pem in dir.
// The user's account is locked while "locked" is set.
func startDirectory(dir string, locked *atomic.Bool) (net.Listener, error) {
	ldaptest.WriteCertificate(recorderTB{}, dir)
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "server.pem"), filepath.Join(dir, "server.key"))
	if err != nil {
		return nil, err
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS13})
	if err != nil {
		return nil, err
	}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go serveDirectory(c, locked)
		}
	}()
	return l, nil
}

func serveDirectory(c net.Conn, locked *atomic.Bool) {
	defer func() { _ = c.Close() }()
	for {
		request, err := ber.ReadPacket(c)
		if err != nil || len(request.Children) < 2 {
			return
		}
		respond := func(operation ber.Tag, fields ...*ber.Packet) {
			message := berSequence(request.Children[0], berList(ber.ClassApplication, operation, fields...))
			_, _ = c.Write(message.Bytes()) // if it fails, so does the next read
		}
		success := ber.NewInteger(ber.ClassUniversal, ber.TypePrimitive, ber.TagEnumerated, 0, "")
		switch request.Children[1].Tag {
		case ldapBindRequest:
			respond(ldapBindResponse, success, berString(""), berString(""))
		case ldapSearchRequest:
			respond(ldapSearchEntry, berString("uid="+directoryUser+",dc=example,dc=org"), berSequence(
				ldapAttribute("uid", directoryUser), ldapAttribute("cn", "Lena"), ldapAttribute("mail", "lena@example.org"),
				ldapAttribute("nsAccountLock", strconv.FormatBool(locked.Load())),
				ldapAttribute("entryUUID", "00000000-0000-4000-8000-000000000017")))
			respond(ldapSearchDone, success, berString(""), berString(""))
		default:
			return
		}
	}
}

func ldapAttribute(name, value string) *ber.Packet {
	return berSequence(berString(name), berList(ber.ClassUniversal, ber.TagSet, berString(value)))
}

func berString(s string) *ber.Packet {
	return ber.NewString(ber.ClassUniversal, ber.TypePrimitive, ber.TagOctetString, s, "")
}

func berSequence(elements ...*ber.Packet) *ber.Packet {
	return berList(ber.ClassUniversal, ber.TagSequence, elements...)
}

func berList(class ber.Class, tag ber.Tag, elements ...*ber.Packet) *ber.Packet {
	list := ber.Encode(class, ber.TypeConstructed, tag, nil, "")
	for _, e := range elements {
		list.AppendChild(e)
	}
	return list
}
