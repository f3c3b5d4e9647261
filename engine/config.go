package engine

import (
	"errors"
	"log/slog"
	"time"

	"cryptoserve/engine/clock"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/material/keyring"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/compliance"
	"cryptoserve/engine/service/hsmkeys"
	"cryptoserve/engine/service/membership"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/service/settings"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
)

// Config configures an Engine. HSM, Store and AuditLog are required.
type Config struct {
	HSM      keyring.HSM
	Store    usecase.Store
	AuditLog usecase.AuditLog
	Log      *slog.Logger // nil disables logging
	// FIPS controls the use of non-approved algorithms. The zero value allows all of them.
	FIPS algs.Mode
	// ValidatedOnly restricts new protection to approved services; see algs.Policy.
	ValidatedOnly bool
	// DestroyMinimum is the minimum waiting period before a key version is destroyed (default seven days). A negative
	// value removes the minimum, for development.
	DestroyMinimum time.Duration
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// Clock protects irreversible operations, such as key destruction, from jumps of the system clock. It must read the
	// same clock as Now. If it is nil, Now is trusted.
	Clock *clock.Guard
	// MinTimeout extends the services' shorter time limits, such as that of an audit search. Tests set it so that their
	// results do not depend on the host's load. A node leaves it zero.
	MinTimeout time.Duration
	// RelyingParty is the WebAuthn relying party ID, a DNS name. If it is empty, passkeys are disabled.
	RelyingParty string

	// Each of these is passed unchanged to the service of the same name.
	Applications applications.Config
	Audit        auditquery.Config
	Backups      backups.Config
	Compliance   compliance.Config
	HSMKeys      hsmkeys.Config
	Keyring      keyring.Config
	Membership   membership.Config
	Nodes        nodes.Config
	Settings     settings.Config
	Users        users.Config
}

// complete validates c and applies its defaults.
func (c *Config) complete() error {
	if c.HSM == nil || c.Store == nil || c.AuditLog == nil {
		return errors.New("engine: Config.HSM, Config.Store and Config.AuditLog are required")
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.DestroyMinimum == 0 {
		c.DestroyMinimum = entity.DefaultDestroyWait * time.Millisecond
	}
	return nil
}
