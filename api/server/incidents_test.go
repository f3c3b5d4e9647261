package server_test

import (
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
)

const postIncident = "POST /api/v1/incidents/"

var incidentOperations = map[string]operation{
	// Without a plan, the request only returns one.
	"containApplication": {
		request: postIncident + `application {"application":"<app>","disable":true}`, extraFields: `"keep_keys":true,"plan":"any"`,
		then: []string{
			postIncident + `application {"application":"<app>","disable":true,"plan":"outdated"}`,
			postIncident + `application {"application":"<app>","disable":true,"plan":"<.plan>"}`,
			"GET " + applicationPath,
		},
	},
	"containPerson": {
		prepare: func(f *fixture) {
			_, err := f.Engine.Applications.CreateApplication(f.tb.Context(), enginetest.UserCall(bob),
				applications.ApplicationSpec{Name: "blog"})
			f.Check(err)
		},
		request: postIncident + `person {"user":"user_2","left":true,"revoke_applications":true,` +
			`"hand_over_to":"user_1",` +
			`"plan":"any"}`,
		extraFields: `"revoke_keys":true,"keep_keys":false`,
		then:        []string{"GET /api/v1/users/user_2", "GET /api/v1/applications?prefix=blog"},
	},
	"containNode": {request: postIncident + `node {"node":"node_2","force":true,"plan":"any"}`},
	"containRecovered": {
		prepare: func(f *fixture) {
			roles := []entity.Role{entity.Owner}
			invitation, err := f.Engine.Tenants.RecoverAccess(f.tb.Context(), f.Call(), "default", roles, [32]byte{1})
			f.Check(err)
			f.vars["invitation"] = invitation.ID
		},
		request: postIncident + `recovery {"who":"<invitation> in default","plan":"any"}`,
		then:    []string{"GET /api/v1/invitations"},
	},
}
