package command

// AddedVersions returns the number of key versions that a command creates.
func AddedVersions(cmd Command) int {
	switch cmd := cmd.(type) {
	case CreateContext, RotateContext, CreateKey, RotateKey:
		return 1
	case ChangeContext:
		if cmd.Version != nil {
			return 1
		}
	case CreateTransitKey:
		if cmd.ContextVersion != nil {
			return len(cmd.Versions) + 1
		}
		return len(cmd.Versions)
	case AddTransitVersions:
		return len(cmd.Versions)
	}
	return 0
}
