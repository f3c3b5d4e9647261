package config

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"cryptoserve/engine/audit/witness"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/sys/certfile"
)

// rejectBinds starts a directory that answers every bind with invalidCredentials, and returns its address.
func rejectBinds(t *testing.T, config *tls.Config) string {
	l, err := tls.Listen("tcp", "127.0.0.1:0", config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go func() {
				defer c.Close()
				_, _ = c.Read(make([]byte, 1024))
				_, _ = c.Write([]byte{0x30, 12, 2, 1, 1, 0x61, 7, 10, 1, 49, 4, 0, 4, 0})
				_, _ = io.Copy(io.Discard, c)
			}()
		}
	}()
	return l.Addr().String()
}

func TestProbesUseTheSettings(t *testing.T) {
	// The collector responds with the status that ends the path.
	web := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, err := strconv.Atoi(path.Base(r.URL.Path))
		if err != nil || r.ContentLength != 0 || r.Header.Get("Authorization") != "Bearer hunter2" {
			status = http.StatusUnauthorized
		}
		w.WriteHeader(status)
		if path.Dir(r.URL.Path) == "/splunk" {
			_, _ = io.WriteString(w, `{"text":"No data","code":5}`)
		}
	}))
	web.Config.ErrorLog = log.New(io.Discard, "", 0)
	web.StartTLS()
	defer web.Close()
	store := s3mem.New()
	if err := store.CreateBucket("backups"); err != nil {
		t.Fatal(err)
	}
	s3 := httptest.NewServer(gofakes3.New(store, gofakes3.WithLogger(gofakes3.DiscardLog())).Server())
	defer s3.Close()
	expand := strings.NewReplacer("WEB", web.URL, "LDAP", rejectBinds(t, web.TLS),
		"PORT", web.Listener.Addr().String(), "TRUST", fmt.Sprintf("ca: %q", certfile.EncodePEM(web.Certificate())),
		"STORE", "endpoint: '"+s3.URL+"', path_style: true, access_key: a, secret_key: hunter2").Replace
	const (
		directory = "sign_in.providers: [{name: a, preset: ldap, tenant: default, urls: ['ldaps://LDAP'], " +
			"default_roles: [viewer], bind_dn: cn=a, bind_password: hunter2, base_dn: dc=a"
		collector = "audit.sinks: [{name: a, kind: https, TRUST, "
	)
	node, covered := nodeWith(t, "hsm: {module: /module.so}", "{}"), map[string]bool{}
	for setting, want := range map[string]string{
		directory + "}]":        "failed: certificate",
		directory + ", TRUST}]": "failed: Invalid Credentials",

		collector + "url: 'WEB/204', token: hunter2}]":               "passed: ",
		collector + "url: 'WEB/204', token: hunter3}]":               "failed: 401",
		collector + "url: 'WEB/400', token: hunter2}]":               "not-checked: credentials",
		collector + "url: 'WEB/400', token: hunter2, body: splunk}]": "not-checked: credentials",

		collector + "url: 'WEB/splunk/400', token: hunter2, body: splunk}]": "passed: ",

		"audit.sinks: [{name: a, kind: syslog, address: 'LDAP'}]":      "failed: certificate",
		"audit.sinks: [{name: a, kind: relp, address: 'PORT', TRUST}]": "failed: RELP",
		"workload_identity.discovery: [{issuer: 'WEB', TRUST}]":        "failed: 401",
		"backup.targets: [{name: a, s3: {STORE, bucket: absent}}]":     "failed: does not exist",

		"backup.targets: [{name: a, s3: {STORE, bucket: backups}}]\naudit.archive: a": "passed: ",
		"sign_in.base_url: https://localhost\nsign_in.providers: [{name: a, preset: oidc, issuer: 'WEB', " +
			"tenant: default, client_id: a, client_secret: hunter2}]": "failed: certificate",
	} {
		next := with(t, node, expand(setting))
		parts := clustersettings.Values{}.PartsToProbe(next.ClusterValues())
		probes := next.ProbeParts(t.Context(), parts)
		if len(probes) != len(parts) {
			t.Errorf("%s: got %v, want a result for each of %v", setting, probes, parts)
		}
		result, cause, _ := strings.Cut(want, ": ")
		for _, p := range probes {
			if string(p.Result) != result || !strings.Contains(p.Detail, cause) || strings.Contains(p.Detail, "hunter") {
				t.Errorf("%s: got %v, want %s", setting, p, want)
			}
			key, _, _ := strings.Cut(p.Part, "[")
			covered[key] = true
		}
	}
	for _, k := range clustersettings.Keys {
		if k.List && !covered[k.Name] {
			t.Errorf("%s has no probe", k.Name)
		}
	}
	if left, err := store.ListBucket("backups", nil, gofakes3.ListBucketPage{}); err != nil || len(left.Contents) > 0 {
		t.Errorf("got %v, %v, want an empty bucket", left, err)
	}

	own := nodeWith(t, expand("audit: {sinks: [{name: a, kind: https, url: 'WEB'}]}"), "{}")
	next := with(t, own, expand(collector+"url: 'WEB'}]"))
	if got := next.ProbeParts(t.Context(), []string{"audit.sinks[a]"}); len(got) > 0 {
		t.Errorf("got %v for an entry that the node overrides, want no result", got)
	}
}

func TestWitnessProbe(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+witness.AddPath, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadRequest)
	})
	web := httptest.NewServer(mux)
	defer web.Close()
	var c Config
	c.Audit.Witnesses = []WitnessConfig{{URL: web.URL}, {URL: web.URL + "/mistyped"}}
	got := c.ProbeServers(t.Context())
	if len(got) != 2 || got[0].Result != clustersettings.Passed || !strings.Contains(got[1].Detail, "status 404") {
		t.Errorf("got %v, want only the first URL to pass", got)
	}
}

func TestHangingProbesAreBounded(t *testing.T) {
	defer func(slots chan struct{}) { probeSlots = slots }(probeSlots)
	synctest.Test(t, func(t *testing.T) {
		probeSlots = make(chan struct{}, 2)
		release := make(chan struct{})
		defer close(release)
		hang := probe{check: func(context.Context) error { <-release; return nil }}
		for _, want := range []clustersettings.ProbeResult{clustersettings.Failed, clustersettings.NotChecked} {
			if got := runProbes(t.Context(), []probe{hang, hang}); got[0].Result != want || got[1].Result != want {
				t.Errorf("got %v, want %s", got, want)
			}
		}
	})
}

func TestPreviousServiceNamesStayInTheCertificates(t *testing.T) {
	c := with(t, nodeWith(t, "names: [node]", "{}"), "service_name: new\nprevious_service_names: [old]")
	want := []string{"node", "new", "old"}
	if !slices.Equal(c.RequestedNames(), want) || !slices.Contains(c.CertificateNames(), "old") {
		t.Errorf("got %v and %v, want %v", c.RequestedNames(), c.CertificateNames(), want)
	}
}
