package server

import (
	"net/http"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/sys/certfile"
)

// parseClientKey parses the client key of a request. It returns nil if the request has none.
func parseClientKey(in *wire.NewClientKey) (*applications.ClientKeySpec, error) {
	if in == nil {
		return nil, nil
	}
	if in.PublicKey == "" { // the decoder treats all members of an optional object as optional
		return nil, codec.InvalidField("client_key.public_key", "is required")
	}
	public, err := certfile.Ed25519PublicKey(in.PublicKey)
	if err != nil {
		return nil, codec.InvalidField("client_key.public_key", err.Error())
	}
	return &applications.ClientKeySpec{PublicKey: public, Name: in.Name}, nil
}

func wireClientKeys(a *entity.Application) (list []wire.ClientKey) {
	for _, k := range a.ClientKeys {
		list = append(list, wire.ClientKey{
			ID: k.ID, Name: k.Name, PublicKey: k.PublicKey, CreatedAt: formatUnixMilli(k.CreatedAt),
			CreatedBy: k.CreatedBy,
		})
	}
	return list
}

func (s *Server) addClientKey(x *exchange, in *wire.AddClientKeyRequest) error {
	key, err := parseClientKey(&in.ClientKey)
	if err != nil {
		return err
	}
	app, err := s.config.Engine.Applications.AddClientKey(x.r.Context(), &x.call, x.params.ByName("application"), *key)
	if err != nil {
		return err
	}
	return x.respondApplicationWithTokens(app, key, nil, http.StatusOK)
}

func (s *Server) removeClientKey(x *exchange, in *wire.RemoveClientKeyRequest) error {
	return x.respondEmpty(s.config.Engine.Applications.RemoveClientKey(x.r.Context(), &x.call, x.params.ByName("application"),
		in.ClientKeyID))
}

func (s *Server) getCurrentApplication(x *exchange) error {
	own, err := s.config.Engine.Applications.ReadOwnApplication(x.r.Context(), &x.call)
	if err != nil {
		return err
	}
	app := wireApplication(own.Application)
	app.ClientKeys = nil // a client does not need to know about the application's other clients
	return x.respond(wire.CurrentApplicationResponse{
		Application: app, Tenant: own.Tenant.Name, CredentialID: x.call.Subject.Credential,
	})
}
