package hsmtest

import (
	"path"
	"testing"

	"cryptoserve/hsm"
	"cryptoserve/tools/dev/testenv"
)

func TestSoftHSM(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t) // TestConcurrentOperations covers the concurrent part
	t.Parallel()
	Conformance(t, func(t *testing.T) hsm.Config {
		c := SoftHSM(t)
		if path.Base(t.Name()) == "TokenKeys" && !testenv.Quick() { // it tests key generation, so undo PreloadRSAKeys
			c.Env = append(c.Env, "LD_PRELOAD=")
		}
		return c
	})
}

// TestConcurrentOperations runs the concurrent part of the conformance suite under the race detector, both through the
// PKCS#11 helper process and in process.
func TestConcurrentOperations(t *testing.T) {
	testenv.Slow(t)
	t.Run("helper process", func(t *testing.T) { concurrency(t, SoftHSM(t)) })
	t.Run("in process", func(t *testing.T) { concurrency(t, InProcess(t, SoftHSM(t))) })
}

// TestSoftHSMInProcess runs the operations with the module loaded in process. Key attributes and restrictions are not
// retested, because those checks bypass package hsm in either mode.
func TestSoftHSMInProcess(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	runOperations(t, hsm.KeysFull, fewKeys, func(t *testing.T) hsm.Config {
		return InProcess(t, SoftHSM(t))
	})
}

func freshSoftHSM(t *testing.T) hsm.Config { return SoftHSM(t) }

// No PKCS#11 operation available with the user PIN may extract the token's keys or the keys that they wrap.
func TestInvariant01MasterKeyNeverLeavesToken(t *testing.T) {
	testenv.Sequential(t)
	t.Parallel()
	t.Run("Restrictions", func(t *testing.T) { restrictions(t, provisioned(t, freshSoftHSM(t))) })
	t.Run("WrappedKeys", func(t *testing.T) { wrappedKeys(t, freshSoftHSM(t)) })
}

// TestVendors checks that each simulated vendor HSM supports the operations that the probe reports for it.
func TestVendors(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	for _, v := range Vendors() {
		t.Run(v.Name, func(t *testing.T) {
			report, _ := probe(t, v.Token(t))
			logVerdict(t, v.Name, report)
			runOperations(t, report.Verdict.Keys, fewKeys, func(t *testing.T) hsm.Config { return v.Token(t) })
		})
	}
}
