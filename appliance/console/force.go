package console

const forceName = "force"

// forceField is the checkbox of an operation that the node's loss guard covers. The label completes "proceed even if".
func forceField(condition string) field {
	return field{Name: forceName, Label: "Force: proceed even if " + condition, Kind: checkboxField}
}

// forced reports whether the user checked the forceField.
func (f formValues) forced() bool { return f.checked(forceName) }

// movesLookups is the forceField condition of the operations that give a key a new version.
const movesLookups = "a new key version changes the HMACs or convergent ciphertexts that applications look up"

func forceLookupsFields(*request, string) ([]field, error) {
	return []field{forceField(movesLookups)}, nil
}
