package console

import (
	"fmt"
	"slices"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// algorithmField offers first, followed by the other algorithms with which a context can encrypt on this node.
func algorithmField(v *request, first choice, help string) (field, error) {
	f := field{Name: "algorithm", Label: "Algorithm", Kind: selectField, Help: help, Choices: []choice{first}}
	algorithms, err := v.api.Algorithms(v.ctx)
	for _, a := range algorithms {
		if !a.Protect || a.Name == first.Value {
			continue
		}
		switch a.Class {
		case "aead":
			f.Choices = append(f.Choices, choice{Value: a.Name, Label: a.Name})
		case "hybrid":
			f.Choices = append(f.Choices, choice{Value: a.Name, Label: a.Name + " (post-quantum)"})
		}
	}
	return f, err
}

// changeAlgorithmFields returns the fields that change a context's algorithm. A transit key has none, because its type
// determines the algorithm.
func changeAlgorithmFields(v *request, c *wire.Context) ([]field, error) {
	if c.Transit != nil {
		return nil, nil
	}
	f, err := algorithmField(v, choice{Value: c.Algorithm, Label: c.Algorithm + " (in use)"},
		"Changing the algorithm creates a key version. "+existingData(c))
	fields := []field{f}
	if p := c.AlgorithmPolicy; p.MinimumBits > 0 || p.RequireQuantumSafe {
		required := fmt.Sprintf("a strength of %d bits", p.MinimumBits)
		switch {
		case p.MinimumBits == 0:
			required = "a post-quantum algorithm"
		case p.RequireQuantumSafe:
			required += " and a post-quantum algorithm"
		}
		fields = append(fields, field{
			Name: "relax", Label: "Lower the algorithm policy's requirements to fit this algorithm", Kind: checkboxField,
			Help: "The policy requires " + required + ".",
		})
	}
	return fields, err
}

// existingData describes what a change of a context's algorithm does to the data that it has encrypted.
func existingData(c *wire.Context) string {
	if c.Blocked != "" {
		return "Existing data is not re-encrypted, so the change does not unblock it."
	}
	return "Existing data stays decryptable and is not re-encrypted."
}

// unchangedContext returns a request that keeps all settings of a context. The API resets those that a request omits.
func unchangedContext(c *wire.Context) wire.ChangeContextRequest {
	return wire.ChangeContextRequest{
		Revision: c.Revision, Description: c.Description, AlgorithmPolicy: new(c.AlgorithmPolicy), Layers: c.Layers,
		RotationDays: new(c.RotationDays), RotateAfter: uint32(c.RotateAfter), // #nosec G115 -- it was set from this field
		SelfService: c.SelfService, Consistency: c.Consistency, ClientKeySeconds: c.ClientKeySeconds,
	}
}

// relaxPolicy lowers the requirements of a request's algorithm policy to those that its algorithm meets, and describes
// the changes. It does not extend lists of allowed algorithms.
func relaxPolicy(v *request, in *wire.ChangeContextRequest) (changes []string, err error) {
	algorithms, err := v.api.Algorithms(v.ctx)
	i := slices.IndexFunc(algorithms, func(a wire.Algorithm) bool { return a.Name == in.Algorithm })
	if i < 0 {
		return nil, err // the API rejects an unknown algorithm
	}
	a, p := &algorithms[i], in.AlgorithmPolicy
	if p.MinimumBits > a.SecurityBits {
		changes = append(changes, fmt.Sprintf("The minimum strength in the algorithm policy drops from %d to %d bits, "+
			"the classical strength of this algorithm.", p.MinimumBits, a.SecurityBits))
		p.MinimumBits = a.SecurityBits
	}
	if p.RequireQuantumSafe && !a.QuantumSafe {
		changes = append(changes, "The algorithm policy no longer requires a post-quantum algorithm.")
		p.RequireQuantumSafe = false
	}
	return changes, nil
}

// recommendationButtons offers to switch a context to the algorithm that its classification recommends on this node.
func recommendationButtons(v *request, c *wire.ContextDetail) []link {
	if c.Layers == nil || c.Transit != nil || c.RecommendedAlgorithm == c.Algorithm || !v.can(rbac.ChangeContext) {
		return nil
	}
	return v.buttons(c.Name, "apply-recommendation")
}

// recommendedChange returns the request that switches a context to its recommended algorithm, and its effects.
func recommendedChange(v *request, name string) (in wire.ChangeContextRequest, effects []string, err error) {
	c, err := editedContext(v, name)
	if err != nil {
		return in, nil, err
	}
	if c.Layers == nil {
		return in, nil, errNotFound
	}
	in = unchangedContext(&c.Context)
	if c.RecommendedAlgorithm == c.Algorithm {
		return in, []string{"The context already uses the recommended algorithm, " + c.Algorithm + "."}, nil
	}
	in.Algorithm = c.RecommendedAlgorithm
	effects = []string{"A new key version encrypts with " + in.Algorithm + " instead of " + c.Algorithm + ". " + existingData(&c.Context)}
	if c.Derived.QuantumResistant {
		effects = append(effects, "A post-quantum algorithm adds over 1 KB to each ciphertext. Check that your database columns have room.")
	}
	relaxed, err := relaxPolicy(v, &in)
	return in, append(effects, relaxed...), err
}

var applyRecommendationOperation = &operation{
	name: "apply-recommendation", permission: rbac.ChangeContext, label: "Apply recommendation",
	title: "Switch {} to the recommended algorithm", command: "cryptoserve context change {} --algorithm ALGORITHM",
	returnURL: contextURL,
	plan: func(v *request, name string) ([]string, error) {
		_, effects, err := recommendedChange(v, name)
		return effects, err
	},
	fields: forceLookupsFields,
	run: func(v *request, name string, f formValues) (outcome, error) {
		c, err := editedContext(v, name)
		if err != nil {
			return outcome{}, err
		}

		in, _, err := recommendedChange(v, name)
		if err != nil {
			return outcome{}, err
		}
		if in.Algorithm == "" {
			return notDone("The context already uses %s. Nothing changed.", c.Algorithm), nil
		}

		in.Force = f.forced()
		changed, err := v.api.ChangeContext(client.WithBase(v.ctx, c.Context), name, in)
		return done("The context now uses the recommended algorithm, %s, under version %d.", changed.Algorithm, changed.Version), err
	},
}
