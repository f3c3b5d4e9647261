package appliance

import (
	"bytes"
	"context"
	"crypto/ed25519"

	"cryptoserve/api/credentials"
	"cryptoserve/engine/applications"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// devCredentialFile is the demo application's credential file in the development directory.
const devCredentialFile = "app.json"

// devCredentials returns the content of the demo application's credential file, for a node that serves the API at the
// given address.
func (n *node) devCredentials(
	ctx context.Context, call *usecase.Call, app *entity.Application, address string,
) ([]byte, error) {
	file := credentials.App{
		AppID: app.ID, AppName: app.Name, Environment: app.Environment, Server: "https://" + address,
		CA: string(n.pki.Server().CAPEM()), Servers: n.engine.Applications.ServerURLs(n.config().ServiceURL()),
	}
	var keyID string
	switch key, err := n.devClientKey(ctx, call, app); {
	case fault.Of(err) == fault.Conflict:
		n.log.Warn(devCredentialFile+" has no client key", "error", err)
	case err != nil:
		return nil, err
	default:
		file.ClientKey, keyID = key, key.ID
	}
	tokens, err := n.issuer.Issue(ctx, call, app, keyID)
	if err != nil {
		return nil, err
	}
	file.AccessToken, file.RefreshToken = tokens.Access, tokens.Refresh
	var content bytes.Buffer
	err = credentials.Encode(&content, file)
	return content.Bytes(), err
}

// devClientKey returns the client key of the previous start if it is still registered. Otherwise it registers a new one.
func (n *node) devClientKey(
	ctx context.Context, call *usecase.Call, app *entity.Application,
) (*credentials.ClientKey, error) {
	if old, err := credentials.LoadApp(n.cfg.Dir().Path(devCredentialFile)); err == nil && old.ClientKey != nil &&
		len(old.ClientKey.PrivateKey) == ed25519.SeedSize && app.ClientKey(old.ClientKey.ID) != nil {
		return old.ClientKey, nil
	}
	key, public, err := credentials.GenerateClientKey()
	if err != nil {
		return nil, err
	}
	key.ID, key.Application, key.Tenant = entity.ClientKeyID(public), app.ID, app.Tenant
	_, err = n.engine.Applications.AddClientKey(ctx, call, app.ID, applications.ClientKeySpec{PublicKey: public, Name: "cryptoserved dev"})
	return key, err
}
