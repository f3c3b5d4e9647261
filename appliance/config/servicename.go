package config

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// splitServiceName returns the host and the port of service_name. The port defaults to that of the API.
func (c *Config) splitServiceName() (name, port string) {
	name, port, err := net.SplitHostPort(c.ServiceName)
	if err != nil || strings.Contains(c.ServiceName, "/") {
		_, port, _ = net.SplitHostPort(c.Listen) // Validate reports an invalid address
		return c.ServiceName, port
	}
	return name, port
}

func (c *Config) checkServiceName() error {
	if c.ServiceName == "" {
		return nil
	}
	name, port := c.splitServiceName()
	if number, err := strconv.ParseUint(port, 10, 16); name != c.ServiceName && (err != nil || number == 0) {
		return fmt.Errorf("the port %q is not a number from 1 to 65535", port)
	}
	return checkServiceHost(name)
}

func checkServiceHost(name string) error {
	if strings.HasPrefix(name, "*") || unspecified(name) {
		return errors.New("must be one name that clients can connect to, such as keys.example.org")
	}
	return CheckName(name)
}

// ServiceURL returns the URL at which clients reach the active site, or "" if service_name is unset.
func (c *Config) ServiceURL() string {
	if c.ServiceName == "" {
		return ""
	}
	return "https://" + net.JoinHostPort(c.splitServiceName())
}

// withServiceName adds the host of service_name and the previous ones to a list of certificate names.
func (c *Config) withServiceName(names []string) []string {
	current, _ := c.splitServiceName()
	for _, name := range append([]string{current}, c.PreviousServiceNames...) {
		if CheckName(name) == nil && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
