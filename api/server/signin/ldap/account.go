package ldap

import (
	"cmp"
	"encoding/hex"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	ber "github.com/go-asn1-ber/asn1-ber"
	goldap "github.com/go-ldap/ldap/v3"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/users"
)

// accountAttributes are read from each user's entry. Servers ignore those that they do not know.
var accountAttributes = []string{
	"displayName", "cn", "mail", "uid", "x500UniqueIdentifier",
	"userAccountControl", "accountExpires", "objectSid", "primaryGroupID", principalNameAttribute, // Active Directory
	"pwdAccountLockedTime", "pwdFailureTime", "pwdStartTime", "pwdEndTime", // OpenLDAP's password policy overlay
	"shadowExpire",                            // RFC 2307
	"nsAccountLock", "krbPrincipalExpiration", // 389 Directory Server and FreeIPA
}

const (
	accountDisable = 0x2            // the ACCOUNTDISABLE flag of userAccountControl
	fileTimeEpoch  = 11_644_473_600 // seconds from 1601, where accountExpires starts, to 1970
	fileTimeTicks  = 10_000_000     // units of accountExpires per second
	permanentLock  = "00000101"     // the date of a pwdAccountLockedTime that only an administrator can remove
	secondsPerDay  = 24 * 60 * 60
	maxIDBytes     = 127
	// binaryPrefix marks a subject that is the hex form of an ID such as objectGUID.
	binaryPrefix = "hex:"
)

// userOf returns the user that an entry describes, without roles.
func (c *Config) userOf(e *goldap.Entry, now time.Time) users.DirectoryUser {
	value := func(attribute string) string { return valueOf(e, attribute) }
	user := users.DirectoryUser{DisplayName: cmp.Or(value("displayName"), value("cn")), Email: value("mail")}
	for _, attribute := range c.NameAttributes {
		user.Name = cmp.Or(user.Name, value(attribute))
	}
	ids := valuesOf(e, c.IDAttribute)
	if len(ids) != 1 || ids[0] == "" || len(ids[0]) > maxIDBytes || c.ActiveDirectory && value("userAccountControl") == "" {
		user.Denied = causeAttributes
		return user
	}
	user.Subject, user.Denied = c.subjectOf(ids[0]), accountStatus(e, now)
	return user
}

// subjectOf returns the printable form of an entry's ID. idOf is its inverse.
func (c *Config) subjectOf(id string) string {
	if strings.EqualFold(c.IDAttribute, "objectGUID") || strings.HasPrefix(id, binaryPrefix) ||
		!utf8.ValidString(id) || strings.ContainsFunc(id, unicode.IsControl) {
		return binaryPrefix + hex.EncodeToString([]byte(id))
	}
	return id
}

func idOf(subject string) string {
	if text, found := strings.CutPrefix(subject, binaryPrefix); found {
		if id, err := hex.DecodeString(text); err == nil {
			return string(id)
		}
	}
	return subject
}

// accountStatus returns why an account may not be used, or "". A lockout after wrong passwords does not count: the
// server enforces it on binds, and revoking sessions for it would let anyone log a user out.
func accountStatus(e *goldap.Entry, now time.Time) fault.Cause {
	value := func(attribute string) string { return valueOf(e, attribute) }
	unreadable := false
	number := func(attribute string, absent int64) int64 {
		if value(attribute) == "" {
			return absent
		}
		n, err := strconv.ParseInt(value(attribute), 10, 64)
		unreadable = unreadable || err != nil
		return n
	}
	// passed reports whether the time in an attribute has been reached.
	passed := func(attribute string, absent bool) bool {
		if value(attribute) == "" {
			return absent
		}
		t, err := ber.ParseGeneralizedTime([]byte(value(attribute)))
		unreadable = unreadable || err != nil
		return !t.After(now)
	}
	lock := value("pwdAccountLockedTime")
	disabled := number("userAccountControl", 0)&accountDisable != 0 || hasValue(e, "nsAccountLock", "true") ||
		strings.HasPrefix(lock, permanentLock) || lock != "" && value("pwdFailureTime") == ""
	ticks, days := number("accountExpires", 0), number("shadowExpire", -1)
	expired := ticks > 0 && ticks/fileTimeTicks-fileTimeEpoch <= now.Unix() ||
		days >= 0 && days <= now.Unix()/secondsPerDay ||
		passed("pwdEndTime", false) || passed("krbPrincipalExpiration", false) || !passed("pwdStartTime", true)
	switch {
	case unreadable:
		return causeAttributes
	case disabled:
		return causeDisabled
	case expired:
		return causeExpired
	}
	return ""
}
