package console

import (
	"crypto/rand"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

const (
	setupPath   = basePath + "/setup"
	setupCookie = "__Host-setup"
	// setupTimeout limits each setup step. Some HSMs take minutes to generate keys.
	setupTimeout = wire.SetupTimeout
	// maxSetupSessions limits the number of wizard sessions. Creating a session requires the setup code.
	maxSetupSessions  = 16
	setupCookieMaxAge = 24 * 3600 // seconds; the maximum lifetime of a setup code
)

// setupWizard serves the initial setup pages of an unprovisioned node. Access requires the setup code.
type setupWizard struct {
	*Console
	fingerprint string // of the node's temporary TLS certificate

	mu            sync.Mutex
	setupSessions map[string]*setupSession // keyed by cookie value
	latest        *provisionedNode         // nil until the node is provisioned
}

// setupSession is the wizard state of one browser. mu serializes that browser's requests.
type setupSession struct {
	mu      sync.Mutex
	code    string // setup code; the API verifies it on every call
	created time.Time

	host        wire.SetupPlace
	dialed      string            // host in the browser's URL; certified only if the operator submits it
	answers     url.Values        // last submitted form, or nil
	checked     *checkedAnswers   // nil until the answers pass validation
	provisioned *provisionedNode  // nil until this session provisions the node
	join        *wire.JoinCluster // nil unless a join is in progress
	joinAlert   *alert            // why the last join failed
}

// clockFacts shows the node's time, on which its certificates will depend.
func (b *setupSession) clockFacts() []fact {
	if b.host.Clock == nil {
		return nil
	}
	return []fact{{"Node time", text(b.host.Clock.Describe())}}
}

// NewSetup returns the setup wizard of an unprovisioned node. fingerprint identifies the node's self-signed certificate
// and is displayed so that the user can verify the connection.
func NewSetup(api http.Handler, fingerprint string, log *slog.Logger) (http.Handler, error) {
	c, err := newConsole(api, setupTimeout, log)
	if err != nil {
		return nil, err
	}
	s := &setupWizard{Console: c, fingerprint: fingerprint, setupSessions: map[string]*setupSession{}}
	mux := http.NewServeMux()
	mux.Handle("GET "+basePath+"/assets/{file}", c.assets)
	mux.HandleFunc("POST "+basePath+"/theme", c.public(setTheme))
	mux.HandleFunc("GET "+setupPath, s.withSetupCode(s.questionsPage))
	mux.HandleFunc("POST "+setupPath, s.withSetupCode(s.submitAnswers))
	mux.HandleFunc("GET "+setupPath+"/code", c.public(s.codePage))
	mux.HandleFunc("POST "+setupPath+"/code", c.public(s.submitCode))
	mux.HandleFunc("GET "+setupPath+"/make", s.withSetupCode(s.reviewPage))
	mux.HandleFunc("POST "+setupPath+"/make", s.withSetupCode(s.provision))
	mux.HandleFunc("GET "+setupPath+"/papers", s.withSetupCode(s.unlessReplaced(s.secretsPage)))
	mux.HandleFunc("POST "+setupPath+"/papers", s.withSetupCode(s.unlessReplaced(s.confirmSecrets)))
	mux.HandleFunc("GET "+setupPath+"/papers/{share}", s.withSetupCode(s.unlessReplaced(s.sharePage)))
	mux.HandleFunc("GET "+setupPath+"/record", s.withSetupCode(s.unlessReplaced(s.recordPage)))
	mux.HandleFunc("POST "+setupPath+"/record", s.withSetupCode(s.startNode))
	mux.HandleFunc("GET "+setupPath+"/join", s.withSetupCode(s.joinPage))
	mux.HandleFunc("POST "+setupPath+"/join", s.withSetupCode(s.submitInvitation))
	mux.HandleFunc("GET "+setupPath+"/joining", s.withSetupCode(s.joiningPage))
	mux.Handle("/", http.RedirectHandler(setupPath, http.StatusSeeOther))
	c.mux = mux
	return c, nil
}

// setupHandler builds a wizard page. The API client in v authenticates with the session's setup code.
type setupHandler func(v *request, b *setupSession) (*page, error)

// withSetupCode serves a page to browsers that have presented the setup code. It redirects other browsers to the page
// that asks for the code.
func (s *setupWizard) withSetupCode(h setupHandler) http.HandlerFunc {
	return s.public(func(v *request) (*page, error) {
		b := s.session(v.r)
		if b == nil {
			return s.redirectToCode(v)
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		v.api = s.api.WithToken(client.StaticToken(b.code))
		b.dialed = (&url.URL{Host: v.r.Host}).Hostname()
		var err error
		if b.host, err = v.api.SetupPlace(v.ctx); err == nil {
			var p *page
			if p, err = h(v, b); err == nil {
				if p != nil {
					p.Wide = true
				}
				return p, nil
			}
		}
		if isInvalidSetupCode(err) {
			return s.redirectToCode(v)
		}
		return nil, err
	})
}

func isInvalidSetupCode(err error) bool {
	apiErr, ok := errors.AsType[*client.Error](err)
	return ok && apiErr.Status == http.StatusUnauthorized
}

// session returns the browser's session, or nil.
func (s *setupWizard) session(r *http.Request) *setupSession {
	cookies := r.CookiesNamed(setupCookie)
	if len(cookies) != 1 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.setupSessions[cookies[0].Value]
}

// newSession creates a session, evicting the oldest one if there are too many.
func (s *setupWizard) newSession() (cookie string, b *setupSession) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.setupSessions) >= maxSetupSessions {
		oldest := ""
		for cookie, other := range s.setupSessions {
			if oldest == "" || other.created.Before(s.setupSessions[oldest].created) {
				oldest = cookie
			}
		}
		delete(s.setupSessions, oldest)
	}
	cookie, b = rand.Text(), &setupSession{created: time.Now()}
	s.setupSessions[cookie] = b
	return cookie, b
}

// redirectToCode redirects to the page that asks for the setup code. If the request was a form submission, that page
// warns that no changes were made.
func (s *setupWizard) redirectToCode(v *request) (*page, error) {
	if v.r.Method == http.MethodGet {
		return s.redirect(v, "/code")
	}
	return s.redirect(v, "/code?again=yes")
}

// redirect redirects to another page of the wizard.
func (*setupWizard) redirect(v *request, to string) (*page, error) {
	http.Redirect(v.w, v.r, setupPath+to, http.StatusSeeOther)
	return nil, nil //nolint:nilnil // the response has been written
}

// renderRejection renders a page that explains why a submission was rejected.
func (s *setupWizard) renderRejection(v *request, status int, p *page) (*page, error) {
	p.Wide = true
	s.render(v, status, p)
	return nil, nil //nolint:nilnil // the response has been written
}

func (s *setupWizard) codePage(v *request) (*page, error) {
	if v.query("again") == "" {
		return s.codeForm(nil), nil
	}
	return s.codeForm(&alert{
		Level: "warn", Lines: []string{"Your setup code is no longer valid. No changes were made."},
		Next: "The node generates a new code at every start and after 24 hours.",
	}), nil
}

func (s *setupWizard) codeForm(why *alert) *page {
	return &page{
		Title: "Set up this node", Lead: "This node has not been set up yet. Enter its setup code to begin.", Alert: why, Wide: true,
		Sections: []section{
			{Form: &formSpec{URL: setupPath + "/code", Button: "Continue", Fields: []field{{
				Name: "code", Label: "Setup code", Kind: textField, Required: true,
				Help: "Read the code as root from setup.json in the node's data directory (by default " +
					"/var/lib/cryptoserve).",
			}}}},
			{
				Title: "Verify the node's certificate",
				Text: []string{
					"Without a certificate file, the node uses a self-signed certificate until it is set up, and your " +
						"browser shows a warning. If it does, then before you enter the code, check that the certificate's SHA-256 fingerprint in your " +
						"browser matches the one in the node's log.",
				},
				Facts: []fact{{"Certificate fingerprint", mono(s.fingerprint)}},
			},
		},
	}
}

// submitCode verifies the setup code and starts a wizard session. If the browser already has a session, it keeps the
// session and replaces its setup code.
func (s *setupWizard) submitCode(v *request) (*page, error) {
	code := formValues{v.r.PostForm}.text("code")
	_, err := s.api.WithToken(client.StaticToken(code)).SetupPlace(v.ctx)
	if isInvalidSetupCode(err) || errors.Is(err, client.ErrNoToken) {
		return s.renderRejection(v, http.StatusUnauthorized, s.codeForm(&alert{
			Level: "bad", Lines: []string{"The setup code is incorrect."}, Next: "Copy the value of \"code\" from the node's setup.json.",
		}))
	}
	if err != nil {
		return nil, err
	}
	b := s.session(v.r)
	if b == nil {
		var cookie string
		cookie, b = s.newSession()
		http.SetCookie(v.w, &http.Cookie{
			Name: setupCookie, Value: cookie, Path: "/", MaxAge: setupCookieMaxAge, Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		})
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.code = code
	return s.redirect(v, "")
}

func clearSetupCookie(w http.ResponseWriter) {
	http.SetCookie(w, &http.Cookie{Name: setupCookie, Path: "/", MaxAge: -1, Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode})
}
