package signin

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/oauth2"
)

const (
	githubPageSize = 100 // GitHub's maximum
	githubMaxPages = 10
	githubVersion  = "2022-11-28"
	githubAccept   = "application/vnd.github+json"
	githubOAuthISS = "/login/oauth"
)

// gitHub implements GitHub's OAuth 2.0 flow, which has no ID tokens, so the identity comes from the REST API. It is
// safe for concurrent use.
type gitHub struct {
	config *ProviderConfig
	client *http.Client
}

func newGitHub(p *ProviderConfig, client *http.Client) *gitHub {
	return &gitHub{config: p, client: client}
}

func (g *gitHub) httpClient() *http.Client { return g.client }

// needsOrganizations reports whether admission or roles depend on the user's organizations.
func (g *gitHub) needsOrganizations() bool {
	return len(g.config.GitHubOrganizations) > 0 || len(g.config.RoleMapping) > 0
}

func (g *gitHub) scopes() []string {
	scopes := []string{"read:user", "user:email"}
	if g.needsOrganizations() {
		scopes = append(scopes, "read:org")
	}
	return scopes
}

func (g *gitHub) fetchMetadata(context.Context) (*metadata, error) {
	return &metadata{
		endpoint: oauth2.Endpoint{
			AuthURL: g.config.GitHubEndpoints.Authorize, TokenURL: g.config.GitHubEndpoints.Token, AuthStyle: oauth2.AuthStyleInParams,
		},
		// Also accept the issuer URL followed by "/login/oauth", the form that GitHub's authorization server metadata
		// (RFC 8414) uses.
		issuers: []string{g.config.Issuer, g.config.Issuer + githubOAuthISS},
	}, nil
}

// identify fetches the user's profile from the API. The subject is the numeric user ID, because login names can be
// reassigned.
func (g *gitHub) identify(ctx context.Context, _ *metadata, token *oauth2.Token, _ string) (*profile, error) {
	var user struct {
		ID    int64  `json:"id"`
		Login string `json:"login"`
		Name  string `json:"name"`
	}
	if err := g.get(ctx, token, "/user", &user); err != nil {
		return nil, err
	}
	if user.ID <= 0 {
		return nil, denied(CauseClaims)
	}
	found := &profile{subject: strconv.FormatInt(user.ID, 10), name: user.Name}
	if found.name == "" {
		found.name = user.Login
	}
	type address struct {
		Email    string `json:"email"`
		Primary  bool   `json:"primary"`
		Verified bool   `json:"verified"`
	}
	addresses, err := getAllPages[address](ctx, g, token, "/user/emails")
	if err != nil {
		return nil, err
	}
	for _, a := range addresses {
		if _, plain := emailDomain(a.Email); plain && a.Primary && a.Verified {
			found.email = a.Email
			break
		}
	}
	if !g.needsOrganizations() {
		return found, nil
	}
	type organization struct {
		Login string `json:"login"`
	}
	all, err := getAllPages[organization](ctx, g, token, "/user/orgs")
	if err != nil {
		return nil, err
	}
	for _, o := range all {
		found.groups = append(found.groups, asciiLower(o.Login))
	}
	slices.Sort(found.groups)
	return found, nil
}

// getAllPages fetches a paginated list, up to githubMaxPages pages.
func getAllPages[T any](ctx context.Context, g *gitHub, token *oauth2.Token, path string) ([]T, error) {
	var all []T
	for n := 1; n <= githubMaxPages; n++ {
		var page []T
		query := url.Values{"per_page": {strconv.Itoa(githubPageSize)}, "page": {strconv.Itoa(n)}}
		if err := g.get(ctx, token, path+"?"+query.Encode(), &page); err != nil {
			return nil, err
		}
		all = append(all, page...)
		if len(page) < githubPageSize {
			break
		}
	}
	return all, nil
}

// get fetches an API resource and decodes it into v.
func (g *gitHub) get(ctx context.Context, token *oauth2.Token, path string, v any) error {
	if !strings.EqualFold(token.TokenType, "bearer") {
		return denied(CauseProfile)
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, g.config.GitHubEndpoints.API+path, nil)
	if err != nil {
		return unavailable(CauseProfile, nil)
	}
	r.Header.Set("Accept", githubAccept)
	r.Header.Set("Authorization", "Bearer "+token.AccessToken)
	r.Header.Set("User-Agent", "cryptoserve")
	r.Header.Set("X-Github-Api-Version", githubVersion)
	resp, err := g.client.Do(r)
	if err != nil {
		return unavailable(CauseProfile, err)
	}
	defer drain(resp.Body)
	switch resp.StatusCode {
	case http.StatusOK:
	case http.StatusUnauthorized, http.StatusNotFound: // GitHub returns 404 if the access token lacks the scope
		return denied(CauseProfile)
	default:
		return unavailable(CauseProfile, nil)
	}
	if err := json.NewDecoder(resp.Body).Decode(v); err != nil {
		return unavailable(CauseProfile, nil)
	}
	return nil
}
