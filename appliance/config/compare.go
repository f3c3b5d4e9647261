package config

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/sys/yamlfile"
)

// tokenFileText stands for the metrics token in a report.
const tokenFileText = "a token file"

// comparedValues lists the keys that affect clients through their value.
var comparedValues = []string{
	"service_name", "tls.allow_tls12", "tls.client_certificates", "tls.default_certificate", "vault.enabled",
	"vault.transit_mounts", "sign_in.base_url", "limits.connections", "limits.streams", "limits.request_memory_bytes",
	"audit.public", "keys.destroy_minimum", keyFIPSMode, "fips.validated_only", "kmip.allow_legacy_tls",
	"previous_service_names",
}

// Visible describes the settings that affect clients, for clustersettings.Report. It omits what sites may choose for
// themselves, such as addresses and the servers of a directory.
func (c *Config) Visible() map[string]string {
	visible, effective, defaults := map[string]string{}, c.withDefaults(), c.implicitDefaults()
	defaults["tls.default_certificate"] = "auto"
	for _, key := range comparedValues {
		v := effective.field(key)
		value := display(key, v)
		if implicit, ok := defaults[key]; ok && (v.IsZero() || v.Kind() == reflect.Slice && v.Len() == 0) {
			value = implicit
		}
		visible[key] = describeValue(value)
	}
	if c.Keys.MinimumDestroyWait() < 24*time.Hour { // only for development
		delete(visible, "keys.destroy_minimum")
	}
	if !c.Vault.Enabled {
		delete(visible, "vault.transit_mounts")
	}
	for key, set := range map[string]bool{
		"kmip.listen": c.KMIP.Listen != "", "proxies": len(c.Proxies) > 0, "proxy_protocol": len(c.ProxyProtocol) > 0,
	} {
		visible[key] = map[bool]string{true: "set", false: "unset"}[set]
	}
	var providers, issuers, stores []any
	for i := range c.SignIn.Providers {
		providers = append(providers, c.SignIn.Providers[i].describe())
	}
	for _, d := range c.WorkloadIdentity.Discovery {
		issuers = append(issuers, redact("", d.Issuer))
	}
	for i := range c.HSM.Stores {
		stores = append(stores, c.HSM.Stores[i].Name)
	}
	visible["sign_in.providers"], visible["hsm.stores"] = describeValue(providers), describeValue(stores)
	visible["workload_identity.discovery"] = describeValue(issuers)
	return visible
}

// FromSetup describes the replicated keys that have a value although neither the cluster nor the node's file sets one.
// It gives only the names of a list's entries, and no secret.
func (c *Config) FromSetup() map[string]string {
	own, described := c.Own(), map[string]string{}
	for _, k := range clustersettings.Keys {
		v := c.field(k.Name)
		switch {
		case own.overrides(k.Name), k.List && own.inFile(k.Name), c.fromCluster(k.Name):
		case k.Name == keyMetricsToken:
			if c.Metrics.TokenFile != "" {
				described[k.Name] = tokenFileText
			}
		case k.List:
			var names []any
			for i, name := range clustersettings.EntryNames(plain(v)) {
				if !c.fromCluster(fmt.Sprintf("%s[%d]", k.Name, i)) {
					names = append(names, redact("", name))
				}
			}
			if len(names) > 0 {
				described[k.Name] = describeValue(names)
			}
		case !v.IsZero() && (v.Kind() != reflect.Slice || v.Len() > 0):
			described[k.Name] = describeValue(display(k.Name, v))
		}
	}
	return described
}

// FromFile describes the replicated keys that the node's file or environment sets or adds to. It gives only the names
// of a list's entries, including those from the cluster, and no secret.
func (c *Config) FromFile() map[string]string {
	own := c.Own()
	described := map[string]string{}
	for _, k := range clustersettings.Keys {
		addsEntries := k.List && own.inFile(k.Name) && own.field(k.Name).Len() > 0
		if !addsEntries && !own.overrides(k.Name) {
			continue
		}

		text := c.InEffect(k.Name)
		switch {
		case k.List:
			var names []string
			for _, name := range clustersettings.EntryNames(plain(c.field(k.Name))) {
				names = append(names, redact("", name))
			}
			text = strings.Join(names, ", ")
		case k.Name == keyMetricsToken && c.Metrics.TokenFile != "":
			text = tokenFileText
		}
		described[k.Name] = cmp.Or(text, "none")
	}
	return described
}

// InEffect describes the value of a replicated key. It returns "" for an empty value, a list of entries, a secret and
// any other key.
func (c *Config) InEffect(key string) string {
	simple := slices.ContainsFunc(clustersettings.Keys, func(k clustersettings.Key) bool { return k.Name == key && !k.List })
	if !simple || key == keyMetricsToken {
		return ""
	}

	text := describeValue(display(key, c.field(key)))
	if slices.Contains(comparedValues, key) { // these can have implicit defaults
		text = cmp.Or(c.Visible()[key], text)
	}
	if text == describeValue("") {
		return ""
	}
	return text
}

// describeValue formats a value, and a list regardless of its order.
func describeValue(value any) string {
	list, isList := value.([]any)
	if !isList {
		list = []any{value}
	}
	texts := make([]string, len(list))
	for i := range list {
		texts[i] = fmt.Sprint(list[i])
	}
	slices.Sort(texts)
	if text := strings.Join(texts, " "); text != "" {
		return text
	}
	return "unset"
}

// describe returns the provider's name and a digest of the fields that decide who logs in, and with which roles.
func (p *ProviderConfig) describe() string {
	fields, _ := plain(reflect.ValueOf(p)).(map[string]any)
	for name := range fields {
		_, isContent := contentOf("sign_in.providers." + name)
		if isContent || strings.HasSuffix(name, "_file") ||
			slices.Contains([]string{"urls", "bind_dn", "timeout", "check_interval", "outage_grace"}, name) {
			delete(fields, name)
		}
	}
	raw, _ := json.Marshal(fields) // plain returns only what JSON can represent
	return fmt.Sprintf("%s@%.4x", p.Name, sha256.Sum256(raw))
}

// plain returns a value in the form of the configuration file, including secrets but without its empty fields.
func plain(v reflect.Value) any {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Struct:
		fields := map[string]any{}
		for _, f := range reflect.VisibleFields(v.Type()) {
			value := v.FieldByIndex(f.Index)
			isEmpty := value.IsZero() || (value.Kind() == reflect.Slice || value.Kind() == reflect.Map) && value.Len() == 0
			if name := yamlfile.FieldName(f); name != "" && !isEmpty {
				fields[name] = plain(value)
			}
		}
		return fields
	case reflect.Slice:
		items := make([]any, v.Len())
		for i := range items {
			items[i] = plain(v.Index(i))
		}
		return items
	case reflect.String, reflect.Map:
		return v.Interface()
	default:
		return display("", v)
	}
}
