package hsm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/subprocess"
)

// ErrCrossCheck means that crypto11 and this package disagree about the master key.
var ErrCrossCheck = errors.New("the master key cross-check failed")

// CrossCheck is the result of examining the master key with crypto11, an independent PKCS#11 client.
type CrossCheck struct {
	Verified bool
	Detail   string // what crypto11 found, or why it could not run
}

func (c CrossCheck) String() string {
	if c.Verified {
		return "verified by crypto11: " + c.Detail
	}
	return "not verified, because the crypto11 cross-check could not run: " + c.Detail
}

// skippedCrossCheck returns the result of a cross-check that err prevented.
func skippedCrossCheck(err error) CrossCheck {
	if lost, ok := errors.AsType[*subprocess.LostError](err); ok {
		return CrossCheck{Detail: lost.Error()}
	}
	return CrossCheck{Detail: finding(err)}
}

// crossCheckedAttributes are the boolean attributes that decide whether the master key can leave the HSM.
var crossCheckedAttributes = []attribute{
	{name: "CKA_SENSITIVE", typ: pkcs11.CKA_SENSITIVE},
	{name: "CKA_EXTRACTABLE", typ: pkcs11.CKA_EXTRACTABLE},
	{name: "CKA_WRAP_WITH_TRUSTED", typ: pkcs11.CKA_WRAP_WITH_TRUSTED},
	{name: "CKA_MODIFIABLE", typ: pkcs11.CKA_MODIFIABLE},
}

// crossCheckTimeouts limits the whole cross-check, including its login, to this many call timeouts.
const crossCheckTimeouts = 3

// CrossCheckMasterKey has crypto11 find the first master key, read its attributes and compute its check value, in a
// second helper process. Call it right after the keys are provisioned or loaded. It changes no object, and logs in only
// if Config.checkOptionalLogin allows it.
//
// A difference is an error that wraps ErrCrossCheck. A check that cannot run is a result, not an error.
func (t *Token) CrossCheckMasterKey(ctx context.Context) (CrossCheck, error) {
	return t.crossCheck(ctx, LabelMaster)
}

// crossCheck takes the label that the master key is stored under, which differs in a sandbox.
func (t *Token) crossCheck(ctx context.Context, label string) (result CrossCheck, err error) {
	const op = "hsm.CrossCheckMasterKey"

	// A login rewrites a file-backed token, which can fail concurrent calls.
	err = t.doExclusive(ctx, op, func(all []*session) error {
		loaded, err := t.loadedKeys(op)
		if err != nil {
			return err
		}

		mac, attributes, failure := t.examineWithCrypto11(ctx, label)
		if err := t.restoreConnection(all); err != nil {
			return err
		}
		if failure != nil {
			result = skippedCrossCheck(failure)
			return nil
		}

		kcv := mac[:min(len(mac), kcvBytes)]
		if !bytes.Equal(kcv, loaded.identity.master) {
			return crossCheckError("check value", kcv, loaded.identity.master)
		}

		described, err := t.compareMasterAttributes(all[0], attributes)
		if err != nil {
			return err
		}

		result = CrossCheck{Verified: true, Detail: fmt.Sprintf("check value %x, %s", kcv, described)}
		return nil
	})
	return result, err
}

// examineWithCrypto11 connects to the HSM as a key store would, and returns the key's MAC and attributes.
func (t *Token) examineWithCrypto11(ctx context.Context, label string) ([]byte, []*pkcs11.Attribute, error) {
	c := t.cfg
	if c.parameters() != "" {
		return nil, nil, untestedError("the module needs C_Initialize parameters, which crypto11 cannot pass")
	}
	c.optionalLogin = true
	c.Sessions = 1
	c.Limit = c.callTimeout()

	ctx, cancel := context.WithTimeout(ctx, crossCheckTimeouts*c.Limit)
	defer cancel()
	conn, err := connectStore(ctx, &c)
	if err != nil {
		return nil, nil, err
	}
	defer conn.close()

	var template []*pkcs11.Attribute
	for _, a := range crossCheckedAttributes {
		template = append(template, pkcs11.NewAttribute(a.typ, nil))
	}
	return conn.helper.ExamineKey([]byte(label), []byte(checkInput), template)
}

// restoreConnection reconnects if the second process has ended this one's sessions, as it can on a module that shares
// them among processes.
func (t *Token) restoreConnection(all []*session) error {
	if _, err := t.hmacKCV(all[0], t.keys.Load().master); err == nil {
		return nil
	}

	if err := t.reconnect(all); err != nil {
		return err
	}
	return t.load(all[0])
}

// compareMasterAttributes compares the attributes that crypto11 read with those that s reads, and describes them.
func (t *Token) compareMasterAttributes(s *session, read []*pkcs11.Attribute) (string, error) {
	theirs := map[uint][]byte{}
	for _, a := range read {
		theirs[a.Type] = a.Value
	}

	var described []string
	for _, a := range crossCheckedAttributes {
		value := theirs[a.typ]
		if len(value) != 1 {
			described = append(described, a.name+" not reported")
			continue
		}

		ours, err := readAttribute(t.module, s, t.keys.Load().master, a.typ)
		if err != nil {
			described = append(described, a.name+" not compared")
			continue
		}
		if !bytes.Equal(value, ours) {
			return "", crossCheckError(a.name, value, ours)
		}
		described = append(described, fmt.Sprintf("%s=%t", a.name, value[0] != 0))
	}
	return strings.Join(described, ", "), nil
}

func crossCheckError(what string, theirs, ours []byte) error {
	detail := fmt.Sprintf("the master key's %s is %x according to the node, but %x according to crypto11; "+
		"check that the PKCS#11 module always reaches the same HSM and keys, then retry", what, ours, theirs)
	return fault.Wrap(fault.Conflict, "hsm.CrossCheckMasterKey", detail, ErrCrossCheck)
}
