package console

import (
	"context"

	"cryptoserve/api/client"
	"cryptoserve/api/grantspec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func editedApplication(v *request, id string) (wire.Application, error) {
	return readEdited(v, func(ctx context.Context) (wire.Application, error) { return v.api.Application(ctx, id) })
}

// saveApplication sends an update that is based on the stored application, and fails if that has changed since.
func saveApplication(v *request, stored *wire.Application, update wire.ChangeApplicationRequest) (wire.Application, error) {
	update.Revision = stored.Revision
	return v.api.ChangeApplication(client.WithBase(v.ctx, *stored), stored.ID, update)
}

var editApplicationOperation = &operation{
	name: "edit-application", permission: rbac.ChangeApplication,
	label: "Edit", title: "Edit application {}", button: "Save",
	command:    "cryptoserve app update {} --team TEAM --description TEXT",
	targetName: applicationName, returnURL: applicationURL,
	fields: func(v *request, id string) ([]field, error) {
		a, err := editedApplication(v, id)
		return []field{
			{Name: "team", Label: "Team", Kind: textField, Value: a.Team},
			{Name: "description", Label: "Description", Kind: textField, Value: a.Description},
		}, err
	},
	run: func(v *request, id string, f formValues) (outcome, error) {
		a, err := editedApplication(v, id)
		if err != nil {
			return outcome{}, err
		}

		team := f.text("team")
		description := f.text("description")
		if team == a.Team && description == a.Description {
			return notDone("Nothing changed: %s already has these values.", a.Name), nil
		}

		grants := grantspec.Of(&a)
		saved, err := saveApplication(v, &a, grantspec.Change(team, description, grants, grants))
		return done("The application %s was saved.", saved.Name), err
	},
}
