package vault

import (
	"cmp"
	"time"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/authn"
)

// tokenPolicies is reported for every token, because some clients expect at least one policy.
var tokenPolicies = []string{"default"}

// tokenInfo is the response to a lookup. Durations are in seconds.
type tokenInfo struct {
	ID              string     `json:"id"`
	Accessor        string     `json:"accessor"`
	DisplayName     string     `json:"display_name"`
	EntityID        string     `json:"entity_id"`
	Meta            any        `json:"meta"`
	Path            string     `json:"path"`
	Policies        []string   `json:"policies"`
	Type            string     `json:"type"`
	Orphan          bool       `json:"orphan"`
	NumUses         int        `json:"num_uses"`
	CreationTime    int64      `json:"creation_time"`
	IssueTime       time.Time  `json:"issue_time"`
	ExpireTime      *time.Time `json:"expire_time"`
	LastRenewal     time.Time  `json:"last_renewal,omitzero"`
	LastRenewalTime int64      `json:"last_renewal_time,omitzero"`
	TTL             int64      `json:"ttl"`
	CreationTTL     int64      `json:"creation_ttl"`
	ExplicitMaxTTL  int64      `json:"explicit_max_ttl"`
	Renewable       bool       `json:"renewable"`
}

// tokenLease is the "auth" member of the response to a login or renewal.
type tokenLease struct {
	ClientToken    string    `json:"client_token"`
	Accessor       string    `json:"accessor"`
	EntityID       string    `json:"entity_id"`
	Metadata       any       `json:"metadata"`
	MFARequirement *struct{} `json:"mfa_requirement"`
	Policies       []string  `json:"policies"`
	TokenPolicies  []string  `json:"token_policies"`
	TokenType      string    `json:"token_type"`
	Orphan         bool      `json:"orphan"`
	NumUses        int       `json:"num_uses"`
	LeaseDuration  int64     `json:"lease_duration"`
	Renewable      bool      `json:"renewable"`
}

const tokenType = "service"

// loginPaths has the default path of each login method, because the mount that a client used is not stored.
var loginPaths = map[entity.TokenKind]string{
	entity.TokenAppRole:     "auth/approle/login",
	entity.TokenCertificate: "auth/cert/login",
	entity.TokenWorkload:    "auth/jwt/login",
}

// tokenMetadata returns a map of strings, or nil for a child token without metadata.
func tokenMetadata(own authn.OwnToken) any {
	app, t := own.Application, own.Token
	meta := map[string]string{"application": app.ID, "role": app.Name}
	switch {
	case t.Child != nil && t.Child.Meta == nil:
		return nil
	case t.Child != nil:
		return t.Child.Meta
	case t.Kind == entity.TokenAppRole:
		meta["role_name"] = app.Name
	case t.Kind == entity.TokenCertificate:
		meta["cert_name"] = app.Name
	}
	return meta
}

func newTokenLease(token string, own authn.OwnToken) tokenLease {
	return tokenLease{
		ClientToken: token, Accessor: own.Token.ID, EntityID: own.Application.ID,
		Metadata: tokenMetadata(own), Policies: tokenPolicies, TokenPolicies: tokenPolicies,
		TokenType: tokenType, Orphan: own.Token.Child == nil, LeaseDuration: int64(own.Remaining / time.Second),
		Renewable: own.Token.TTL != 0,
	}
}

func newTokenInfo(token string, own authn.OwnToken) tokenInfo {
	t := own.Token
	info := tokenInfo{
		ID: token, Accessor: t.ID, DisplayName: own.Application.Name, EntityID: own.Application.ID,
		Meta: tokenMetadata(own), Path: cmp.Or(loginPaths[t.Kind], "auth/token/create"),
		Policies: tokenPolicies, Type: tokenType, Orphan: t.Child == nil,
		CreationTime: t.CreatedAt / 1000, IssueTime: time.UnixMilli(t.CreatedAt).UTC(),
		TTL: int64(own.Remaining / time.Second), CreationTTL: t.TTL / 1000, Renewable: t.TTL != 0,
	}
	if t.Expires() {
		info.ExpireTime = new(time.UnixMilli(own.ExpiresAt).UTC())
		if t.TTL == 0 {
			info.CreationTTL = (t.ExpiresAt - t.CreatedAt) / 1000
		}
	}
	if t.RenewedAt != 0 {
		info.LastRenewal, info.LastRenewalTime = time.UnixMilli(t.RenewedAt).UTC(), t.RenewedAt/1000
	}
	if t.Child != nil {
		info.DisplayName, info.ExplicitMaxTTL = t.Name, t.Child.MaxTTL/1000
	} else if t.NotAfter != entity.NoExpiry {
		info.ExplicitMaxTTL = (max(t.NotAfter, t.ExpiresAt) - t.CreatedAt) / 1000
	}
	return info
}
