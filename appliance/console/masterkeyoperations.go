package console

import (
	"slices"
	"strconv"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

var masterKeyOperations = []*operation{
	{
		name:       "rotate-master-key",
		permission: rbac.RotateMasterKey,
		label:      "Rotate master key",
		title:      "Rotate the master key",
		planName:   "cluster.master-key-rotate",
		command:    "cryptoserve cluster rotate-master-key",
		returnURL:  func(string) string { return pageURL("master-keys") },
		fields:     masterKeyRotationFields,
		run:        rotateMasterKey,
		warning:    pendingRequestWarning("rotation"),
	},
	{
		name:       "cancel-rotation",
		permission: rbac.CancelRotation,
		label:      "Cancel rotation",
		title:      "Cancel the master key rotation",
		command:    "cryptoserve cluster cancel-rotation",
		returnURL:  func(string) string { return pageURL("master-keys") },
		run: func(v *request, _ string, _ formValues) (outcome, error) {
			keys, err := v.api.CancelRotation(v.ctx)
			return done("The rotation was canceled. Master key %d stays active.", keys.Active), err
		},
	},
	{
		name:       "waive-standbys",
		permission: rbac.WaiveStandbys,
		label:      "Stop waiting for standbys",
		title:      "Re-encrypt without waiting for the standbys",
		planName:   "cluster.master-key-waive",
		command:    "cryptoserve cluster waive-standbys GENERATION --yes",
		returnURL:  func(string) string { return pageURL("master-keys") },
		fields: func(v *request, _ string) ([]field, error) {
			generation, err := generationField(v, func(g *wire.MasterKey) bool { return len(g.AwaitedStandbys) > 0 })
			return []field{generation}, err
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			generation, err := f.number("generation")
			if err != nil {
				return outcome{}, err
			}
			_, err = v.api.WaiveStandbys(v.ctx, wire.WaiveStandbysRequest{
				Generation: uint32(generation), // #nosec G115 -- number checks the range
			})
			return notDone("Master key %d no longer waits for the standbys. Re-encryption starts within a minute.", generation), err
		},
	},
	{
		name:       "retire-master-key",
		permission: rbac.RetireMasterKey,
		label:      "Retire master key",
		title:      "Retire a previous master key",
		button:     "Retire master key",
		planName:   "cluster.master-key-retire",
		command:    "cryptoserve cluster retire-master-key GENERATION --yes",
		returnURL:  func(string) string { return pageURL("master-keys") },
		plan:       retirementLines,
		warning:    pendingRequestWarning("retirement"),
		fields: func(v *request, _ string) ([]field, error) {
			generation, err := generationField(v, canRetire)
			return []field{
				generation,
				{Name: "lose", Label: "Force: proceed even if backups may need the key", Kind: checkboxField},
				{Name: "inherited", Label: "Delete the key even if another cluster created it", Kind: checkboxField},
				{Name: "abandon", Label: "Abandon the key instead: do not delete it from any HSM, and accept that " +
					"it may be lost", Kind: checkboxField},
			}, err
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			generation, err := f.number("generation")
			if err != nil {
				return outcome{}, err
			}
			retired, err := v.api.RetireMasterKey(v.ctx, strconv.Itoa(generation), wire.RetireMasterKeyRequest{
				LoseBackups: f.checked("lose"), DeleteInherited: f.checked("inherited"), Abandon: f.checked("abandon"),
			})
			if err != nil {
				return awaitingOwnRequest(v, err, "retirement", strconv.Itoa(generation))
			}
			return retirementOutcome(&retired, strconv.Itoa(generation), f.checked("abandon")), nil
		},
	},
	{
		name:       "reseal-master-key",
		permission: rbac.RetireMasterKey,
		label:      "Reseal data keys",
		title:      "Reseal the data keys of master key {}",
		planName:   "cluster.master-key-reseal",
		command:    "cryptoserve cluster retire-master-key {} --reseal",
		returnURL:  func(string) string { return pageURL("master-keys") },
		run: func(v *request, generation string, _ formValues) (outcome, error) {
			resealed, err := v.api.RetireMasterKey(v.ctx, generation, wire.RetireMasterKeyRequest{Reseal: true})
			if err != nil {
				return awaitingOwnRequest(v, err, "reseal", generation)
			}
			return resealOutcome(&resealed, generation), nil
		},
		warning: pendingRequestWarning("reseal"),
	},
}

// generationField offers the master keys to which an operation applies, and preselects none.
func generationField(v *request, applies func(*wire.MasterKey) bool) (field, error) {
	f := field{Name: "generation", Label: "Master key", Kind: radioField}
	keys, err := v.masterKeys()
	for i := range keys.Generations {
		if g := &keys.Generations[i]; applies(g) {
			number := strconv.FormatUint(uint64(g.Generation), 10)
			f.Choices = append(f.Choices, choice{Value: number, Label: "Generation " + number})
		}
	}
	f.Required = true
	if len(f.Choices) == 0 {
		f.Help = "This operation applies to none of the master keys."
	}
	return f, err
}

// retirementLines previews the retirement of each generation that the form offers. Shared effects appear once.
func retirementLines(v *request, _ string) ([]string, error) {
	keys, err := v.masterKeys()
	if err != nil {
		return nil, err
	}

	lines := []string{"You cannot retire the cluster's first master key, or an active or pending one."}
	for i := range keys.Generations {
		g := &keys.Generations[i]
		if !canRetire(g) {
			continue
		}

		effects, err := planEffects(v, "cluster.master-key-retire", strconv.FormatUint(uint64(g.Generation), 10))
		if err != nil {
			return nil, err
		}
		for _, effect := range effects {
			if !slices.Contains(lines, effect) {
				lines = append(lines, effect)
			}
		}
	}
	return lines, nil
}

// neededBy describes the objects that still depend on a master key.
func neededBy(g *wire.MasterKey) string {
	name := "Master key " + strconv.FormatUint(uint64(g.Generation), 10)
	if len(g.NeededBy) == 0 {
		return name + " protects nothing in the cluster, but backups may need it."
	}
	var what []string
	for _, n := range g.NeededBy {
		need := strconv.Itoa(n.Count) + " " + n.Words()
		if n.State != "" {
			need += " (" + n.State + ")"
		}
		what = append(what, need)
	}
	return name + " is required by " + strings.Join(what, ", ") + "."
}
