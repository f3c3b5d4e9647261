package hsm

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/internal/p11/p11test"
	"cryptoserve/hsm/internal/subprocess"
	"cryptoserve/tools/dev/testenv"
)

func TestProbeNamesTheCallThatCrashedAProxy(t *testing.T) {
	t.Parallel()
	r := newFixture(t)
	unreachable := p11test.Fault{Err: pkcs11.Error(pkcs11.CKR_DEVICE_ERROR)}

	var serverDied atomic.Bool
	r.cfg.wrapModule = func(m p11.Module) p11.Module {
		faults := p11test.NewInjector(m)
		if serverDied.Load() {
			faults.Set("C_Initialize", unreachable)
		}
		faults.Set("C_GenerateKey", p11test.Fault{Err: unreachable.Err, Hook: func() {
			serverDied.Store(true)
			faults.Set("C_FindObjects", unreachable)
		}})
		return faults
	}

	_, err := Probe(t.Context(), r.cfg)
	for _, want := range []string{"setup: C_GenerateKey", "hsm.profile: minimal", "starts with " + labelProbe} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestProbeNamesTheCallThatCrashedTheHelper(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newFixture(t)
	r.cfg.wrapModule = func(m p11.Module) p11.Module {
		faults := p11test.NewInjector(m)
		faults.Set("C_GenerateKey", p11test.Fault{Hook: func() {
			_ = m.(*subprocess.Client).Signal(syscall.SIGKILL) // an earlier call may have killed it
		}})
		return faults
	}

	for advice, profile := range map[string]*Profile{"hsm.profile: minimal": nil, "the module's vendor": minimal(t)} {
		r.cfg.Profile = profile
		report, err := Prober{KeepProfile: true}.Run(t.Context(), r.cfg)
		if err != nil {
			t.Fatal(err)
		}

		var verdict strings.Builder
		report.writeVerdict(&verdict)
		for _, want := range []string{"crashed while the probe tested setup: C_GenerateKey", advice} {
			if !strings.Contains(verdict.String(), want) {
				t.Errorf("got %s, want %q", &verdict, want)
			}
		}
	}
}
