package sdk

import (
	"os"
	"strings"

	"cryptoserve/api/credentials"
)

// serverSources holds the settings outside Config that can select the server.
type serverSources struct {
	server, tokenFile string
	store             credentials.Store
}

func currentSources() serverSources {
	return serverSources{
		server:    strings.TrimSpace(os.Getenv("CRYPTOSERVE_SERVER")),
		tokenFile: os.Getenv("CRYPTOSERVE_TOKEN_FILE"),
		store:     defaultStore(),
	}
}

var initialSources = currentSources()

// inheritsServer reports whether the server comes from a setting that the process started with, rather than from its
// code. settings is the result of resolve.
func (c *Config) inheritsServer(settings credentials.Settings) bool {
	switch now := currentSources(); {
	case c.Client.Server != "":
		return false
	case now.server != "":
		return now.server == initialSources.server
	case settings.Server == "":
		return now.store == initialSources.store
	default:
		return c.TokenFile == "" && now.tokenFile == initialSources.tokenFile
	}
}
