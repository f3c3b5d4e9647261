package console

const forceName = "force"

// forceField is the checkbox of an operation that the node's loss guard covers. The label completes "proceed even if".
func forceField(condition string) field {
	return field{Name: forceName, Label: "Force: proceed even if " + condition, Kind: checkboxField}
}

// forced reports whether the user checked the forceField.
func (f formValues) forced() bool { return f.checked(forceName) }
