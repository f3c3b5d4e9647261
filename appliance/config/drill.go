package config

// InDrill reports whether the node runs a recovery drill. Dir then returns the drill's directory.
func (c *Config) InDrill() bool { return c.drill != "" }

// DetectDrill makes c the configuration of the drill in the data directory, if there is one.
func (c *Config) DetectDrill() {
	c.drill = c.Dir().FindDrill()
	c.isolateDrill()
}

// isolateDrill disables every setting through which a drill could affect production. It must run after any source of
// settings is applied.
func (c *Config) isolateDrill() {
	if !c.InDrill() {
		return
	}
	c.Cluster = ClusterConfig{Name: c.Cluster.Name}
	c.ServiceName = "" // new logins and credential files would lead to production
	c.PreviousServiceNames = nil
	c.Audit.Dir = ""
	c.Audit.Archive = ""
	c.Audit.Sinks = nil
	c.Audit.Witnesses = nil
	c.Backup.drillDir = string(c.drill)
	c.HSM.readOnly = true
}
