package drills

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/record/classify"
)

// enableFIPS moves a cluster with password users and data in a non-approved context to FIPS mode, under load. The
// data in the built-in contexts must still decrypt afterward, without a rewrap.
func enableFIPS(s *site) *outcome {
	const page, hybrid = "enable-fips", "archive"
	section := func(heading string) []string { return sectionCommands(s.t, page, heading) }
	s.placeholders["NAME"], s.placeholders["PASSWORD"] = "carol", filepath.Join(s.dir, "password")
	s.placeholders["TOKEN"], s.placeholders["CIPHERTEXTS"] = s.appToken(), filepath.Join(s.dir, "record.sealed")
	s.mustRun("echo 'a password of their own' > PASSWORD && cryptoserve user create NAME --role viewer --password-file PASSWORD")
	for _, builtIn := range classify.Defaults() {
		m := sample{builtIn.Name, builtIn.Name, filepath.Join(s.dir, builtIn.Name+".sealed")}
		s.mustRun("printf " + m.text + " | cryptoserve encrypt --context " + m.context + " --token-file TOKEN -o " + m.file)
		s.samples = append(s.samples, m)
	}

	s.placeholders["ALGORITHM"] = "X25519MLKEM768+AES-256-GCM"
	s.mustRun("cryptoserve context create " + hybrid + " --algorithm ALGORITHM && cryptoserve app grant demo " + hybrid + " --add")
	s.mustRun("cryptoserve app token create demo --output json") // the access token predates the grant
	s.write(s.hosts[0], "app.token", field(s.t, s.output, "token"))
	s.mustRun("printf record | cryptoserve encrypt --context " + hybrid + " --token-file TOKEN -o CIPHERTEXTS")
	s.samples = append(s.samples, sample{hybrid, "record", s.placeholders["CIPHERTEXTS"]})
	passwords := map[string]string{"carol": s.placeholders["PASSWORD"], "owner": filepath.Join(s.hosts[0].dir, "owner.password")}
	logIn := func() {
		operator := s.session
		s.session = ""
		for s.placeholders["NAME"], s.placeholders["PASSWORD"] = range passwords {
			s.follow(section("2. Rehash passwords"), nil)
		}
		s.session = operator
	}
	load := s.startLoad(hybrid, "general")
	o := &outcome{began: time.Now(), served: true, symptom: "fips check: blocked"}

	s.follow(section("Before you begin"), nil)
	s.follow(section("1. Set the mode to preferred"), nil)
	s.awaitHealthy()
	logIn()
	contexts := s.contextFixes(`--algorithm (\S+)'`)
	if len(contexts) != 1 {
		s.t.Fatalf("the check lists %v, want only %s", contexts, hybrid)
	}
	for s.placeholders["CONTEXT"], s.placeholders["ALGORITHM"] = range contexts {
		s.follow(section("3. Move contexts to approved algorithms"), nil)
	}
	s.placeholders["CONTEXT"] = hybrid
	s.follow(section("4. Rewrap stored data"), nil)
	load.await(s) // no round trip that began under an old version is still running
	for s.placeholders["CONTEXT"], s.placeholders["VERSION"] = range s.contextFixes(`minimum-version \S+ (\d+)'`) {
		s.follow(section("5. Retire the old key versions"), nil)
	}
	s.until(func() bool { return s.tryRun(section("6. Check")[0]) == nil })
	enable := section("7. Set the mode to enabled")
	s.placeholders["NODE"] = s.hosts[1].name
	s.follow(enable[:2], nil)
	s.awaitStatus("different FIPS modes.*" + s.hosts[1].name + " is enabled")
	load.await(s)
	s.follow(enable[2:], nil)
	s.awaitHealthy()
	o.recoveryTime = time.Since(o.began)
	load.stop()

	for _, s.target = range s.hosts {
		logIn()
		s.mustRun("cryptoserve fips | grep 'mode  *enabled'")
		s.until(func() bool { return s.tryRun("cryptoserve status") == nil && !strings.Contains(s.output, "fips-") })
	}
	return o
}

// contextFixes returns, for each context that the check lists, the part of its fix that the pattern captures.
func (s *site) contextFixes(pattern string) map[string]string {
	s.t.Helper()
	s.mustRun("cryptoserve fips check --output json || test $? = 5")
	var report wire.FIPSCheck
	s.must(json.Unmarshal([]byte(s.output), &report))
	fixes := map[string]string{}
	for _, issue := range report.Issues {
		found := regexp.MustCompile(pattern).FindStringSubmatch(issue.Fix)
		if issue.Kind != "context" || found == nil {
			s.t.Fatalf("unexpected issue: %+v", issue)
		}
		fixes[issue.Name] = found[1]
	}
	return fixes
}

// load is an application that encrypts and decrypts continuously, and fails over between the nodes.
type load struct {
	rounds chan struct{}
	stop   func()
}

// await waits for a round that began after the call.
func (l *load) await(s *site) {
	s.t.Helper()
	for range 2 {
		select {
		case <-l.rounds:
		case <-time.After(stepTimeout):
			s.t.Fatal("the application makes no progress")
		}
	}
}

// startLoad starts round trips in the given contexts, each decrypting on another node than it encrypted on. A request
// moves on to the next node while nodes are unavailable, and any other error fails the drill.
func (s *site) startLoad(contexts ...string) *load {
	s.t.Helper()
	ca, err := os.ReadFile(filepath.Join(s.hosts[0].dir, "ca.pem"))
	s.must(err)
	token, err := os.ReadFile(s.appToken())
	s.must(err)
	var nodes []*client.Client
	for _, m := range s.hosts {
		c, err := client.New(client.Config{
			Server: "https://" + m.api, CA: ca, Token: client.StaticToken(string(bytes.TrimSpace(token))), Retry: client.Retry{Attempts: 1},
		})
		s.must(err)
		nodes = append(nodes, c)
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	next, pace := 0, time.Tick(20*time.Millisecond)
	send := func(request func(*client.Client) error) {
		for range pace {
			next++
			err := request(nodes[next%len(nodes)])
			problem, answered := errors.AsType[*client.Error](err)
			if answered && problem.Status != http.StatusServiceUnavailable {
				s.t.Errorf("a request fails: %v", err)
			} else if err != nil && ctx.Err() == nil {
				continue
			}
			return
		}
	}
	l := &load{rounds: make(chan struct{})}
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			for _, name := range contexts {
				var sealed wire.EncryptResponse
				send(func(c *client.Client) (err error) {
					sealed, err = c.Encrypt(ctx, wire.EncryptRequest{Context: name, Plaintext: []byte(name)})
					return err
				})
				send(func(c *client.Client) error {
					opened, err := c.Decrypt(ctx, wire.DecryptRequest{Context: name, Ciphertext: sealed.Ciphertext})
					if err == nil && string(opened.Plaintext) != name {
						s.t.Errorf("%q decrypts as %q", name, opened.Plaintext)
					}
					return err
				})
			}
			select {
			case l.rounds <- struct{}{}:
			default:
			}
		}
	})
	l.stop = func() { cancel(); running.Wait() }
	s.t.Cleanup(l.stop)
	return l
}
