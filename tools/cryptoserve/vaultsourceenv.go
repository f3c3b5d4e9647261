package main

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/time/rate"

	"cryptoserve/engine/sys/userfile"
)

// sourceEnv reads either the VAULT_ or the BAO_ variables. A mix could send one server's token to another.
type sourceEnv struct {
	prefix string
	getenv func(string) string
}

func (e sourceEnv) get(name string) string { return strings.TrimSpace(e.getenv(e.prefix + name)) }

// invalid omits the variable's value, which may hold a credential.
func (e sourceEnv) invalid(name, want string) error {
	return usagef("set %s%s to %s", e.prefix, name, want)
}

// openVaultSource configures the source from the environment variables of Vault's client. It sends no request.
func (a *app) openVaultSource() (*vaultSource, error) {
	env := sourceEnv{prefix: "VAULT_", getenv: a.getenv}
	vault, bao := a.getenv("VAULT_ADDR"), a.getenv("BAO_ADDR")
	if vault == "" && bao != "" {
		env.prefix = "BAO_"
	} else if bao != "" && bao != vault {
		return nil, usagef("VAULT_ADDR and BAO_ADDR name different servers; unset one")
	}

	address, err := url.Parse(strings.TrimRight(env.get("ADDR"), "/"))
	isHTTP := err == nil && (address.Scheme == "https" || address.Scheme == "http")
	if !isHTTP || address.Host == "" {
		return nil, env.invalid("ADDR", "the URL of the source, such as https://vault.example.org:8200")
	}

	s := &vaultSource{address: address, prefix: env.prefix, retrier: a.newRetrier("the source")}
	if s.noRedirects, err = strconv.ParseBool(cmp.Or(env.get("DISABLE_REDIRECTS"), "false")); err != nil {
		return nil, env.invalid("DISABLE_REDIRECTS", "true or false")
	}
	if s.maxRetries, err = env.maxRetries(); err != nil {
		return nil, err
	}
	if s.limiter, err = env.rateLimit(); err != nil {
		return nil, err
	}
	if s.client, err = a.sourceClient(env); err != nil {
		return nil, err
	}
	if s.header, err = a.sourceHeader(env); err != nil {
		return nil, err
	}
	return s, nil
}

func (e sourceEnv) maxRetries() (int, error) {
	text := e.get("MAX_RETRIES")
	if text == "" {
		return unlimitedRetries, nil
	}

	retries, err := strconv.Atoi(text)
	if err != nil || retries < 0 {
		return 0, e.invalid("MAX_RETRIES", "a whole number")
	}
	return retries, nil
}

func (e sourceEnv) rateLimit() (*rate.Limiter, error) {
	rateText, burstText, _ := strings.Cut(e.get("RATE_LIMIT"), ":")
	perSecond, rateErr := strconv.ParseFloat(cmp.Or(rateText, "0"), 64)
	burst, burstErr := strconv.Atoi(cmp.Or(burstText, "1"))
	valid := rateErr == nil && burstErr == nil && perSecond >= 0
	if !valid {
		return nil, e.invalid("RATE_LIMIT", "RATE or RATE:BURST, in requests per second")
	}
	return rate.NewLimiter(cmp.Or(rate.Limit(perSecond), rate.Inf), max(burst, 1)), nil
}

func (a *app) sourceHeader(env sourceEnv) (http.Header, error) {
	var extra map[string]string
	if json.Unmarshal([]byte(cmp.Or(env.get("HEADERS"), "{}")), &extra) != nil {
		return nil, env.invalid("HEADERS", "a JSON object of strings")
	}

	header := http.Header{"X-Vault-Request": {"true"}}
	for name, value := range extra {
		if strings.HasPrefix(http.CanonicalHeaderKey(name), "X-Vault-") {
			return nil, env.invalid("HEADERS", "headers that do not start with X-Vault-")
		}
		header.Set(name, value)
	}
	if namespace := env.get("NAMESPACE"); namespace != "" {
		header.Set("X-Vault-Namespace", namespace)
	}

	token, err := a.findSourceToken(env)
	if err != nil {
		return nil, err
	}
	if strings.ContainsFunc(token, unicode.IsControl) {
		return nil, env.invalid("TOKEN", "a token without line breaks or control characters")
	}
	if token != "" {
		header.Set("X-Vault-Token", token)
	}
	return header, nil
}

func (a *app) sourceClient(env sourceEnv) (*http.Client, error) {
	timeout := a.timeout
	if text := env.get("CLIENT_TIMEOUT"); text != "" && !a.timeoutSet {
		if _, err := strconv.Atoi(text); err == nil {
			text += "s"
		}
		parsed, err := userfile.Duration(text)
		if err != nil || parsed < 0 {
			return nil, env.invalid("CLIENT_TIMEOUT", "a duration, such as 60s")
		}
		timeout = cmp.Or(parsed, timeout)
	}

	proxy := http.ProxyFromEnvironment
	if text := cmp.Or(env.get("PROXY_ADDR"), env.get("HTTP_PROXY")); text != "" {
		address, err := url.Parse(text)
		if err != nil || address.Host == "" {
			return nil, env.invalid("PROXY_ADDR", "the URL of a proxy")
		}
		proxy = http.ProxyURL(address)
	}

	config, err := a.sourceTLS(env.prefix, env.get)
	if err != nil {
		return nil, err
	}
	return &http.Client{
		Timeout:   timeout,
		Transport: &http.Transport{Proxy: proxy, TLSClientConfig: config, MaxIdleConnsPerHost: migrationWorkers + 1},
		// net/http would pass the token on to any URL.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, nil
}

func (a *app) sourceTLS(prefix string, env func(string) string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: env("TLS_SERVER_NAME")}
	var files []string
	if env("CACERT") != "" {
		files, config.RootCAs = []string{env("CACERT")}, x509.NewCertPool()
	} else if env("CACERT_BYTES") != "" {
		data, err := a.parseCA([]byte(env("CACERT_BYTES")))
		if err != nil {
			return nil, fmt.Errorf("%sCACERT_BYTES: %w", prefix, err)
		}
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM(data)
	} else if env("CAPATH") != "" {
		files, _ = filepath.Glob(filepath.Join(env("CAPATH"), "[^.]*")) // with no file, no server is trusted
		config.RootCAs = x509.NewCertPool()
	}
	for _, name := range files {
		data, err := readFile("CA", name, caFileBytes)
		if err == nil {
			data, err = a.parseCA(data)
		}
		if err != nil {
			return nil, fmt.Errorf("%sCACERT or %[1]sCAPATH: %w", prefix, err)
		}
		config.RootCAs.AppendCertsFromPEM(data)
	}
	if env("CLIENT_CERT") != "" || env("CLIENT_KEY") != "" {
		pair, err := readKeyPair(env("CLIENT_CERT"), env("CLIENT_KEY"))
		if err != nil {
			return nil, fmt.Errorf("%sCLIENT_CERT and %[1]sCLIENT_KEY: %w", prefix, withoutPath(err))
		}
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return config, nil
}
