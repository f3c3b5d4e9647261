package classify

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"cryptoserve/engine/fault"
)

// Limits on list length, text size in bytes, and durations in days.
const (
	ListMax    = 32
	TextMax    = 64
	ExampleMax = 128
	DaysMax    = 100 * DaysPerYear
)

// DaysPerYear is the factor for converting years to days. Results are rounded down, so 0.01 years is 3 days.
const DaysPerYear = 365

// Validate returns the first invalid field as a fault.Malformed error with its dotted path, such as
// regulatory.retention.maximum_days. Text must be printable UTF-8, and lists must not contain duplicates.
func (l *Layers) Validate() error {
	var c validator
	d := &l.DataIdentity
	oneOf(&c, "data_identity.category", d.Category, categories, true)
	c.text("data_identity.subcategory", d.Subcategory, TextMax)
	oneOf(&c, "data_identity.sensitivity", d.Sensitivity, sensitivities, true)
	oneOf(&c, "data_identity.usage_context", d.UsageContext, usages, false)
	c.texts("data_identity.examples", d.Examples, ExampleMax)

	r := &l.Regulatory
	c.texts("regulatory.frameworks", r.Frameworks, TextMax)
	c.texts("regulatory.data_residency.allowed_regions", r.DataResidency.AllowedRegions, TextMax)
	c.texts("regulatory.data_residency.prohibited_regions", r.DataResidency.ProhibitedRegions, TextMax)
	for i, region := range r.DataResidency.ProhibitedRegions {
		if slices.Contains(r.DataResidency.AllowedRegions, region) {
			c.reject(itemPath("regulatory.data_residency.prohibited_regions", i), "must not also be listed in allowed_regions")
		}
	}
	c.days("regulatory.retention.minimum_days", r.Retention.MinimumDays)
	c.days("regulatory.retention.maximum_days", r.Retention.MaximumDays)
	if r.Retention.MaximumDays != 0 && r.Retention.MaximumDays < r.Retention.MinimumDays {
		c.reject("regulatory.retention.maximum_days", "must not be less than minimum_days")
	}
	oneOf(&c, "regulatory.retention.deletion_method", r.Retention.DeletionMethod, deletions, false)

	m := &l.ThreatModel
	validateList(&c, "threat_model.adversaries", m.Adversaries, func(path string, a Adversary) {
		oneOf(&c, path, a, adversaries, true)
	})
	c.texts("threat_model.attack_vectors", m.AttackVectors, TextMax)
	c.days("threat_model.protection_lifetime_days", m.ProtectionLifetimeDays)

	oneOf(&c, "access_patterns.frequency", l.AccessPatterns.Frequency, frequencies, false)
	if c.first != nil {
		return c.first
	}
	return nil
}

// validator records the first validation error.
type validator struct{ first *fault.Error }

func (c *validator) reject(path, detail string) {
	if c.first == nil {
		c.first = &fault.Error{
			Kind: fault.Malformed, Op: "classify.validate", Detail: "the context's classification layers are invalid",
			Fields: []fault.Field{{Name: path, Detail: detail}},
		}
	}
}

// text validates an optional text field.
func (c *validator) text(path, s string, limit int) {
	switch {
	case len(s) > limit:
		c.reject(path, fmt.Sprintf("must be at most %d bytes", limit))
	case !utf8.ValidString(s) || strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }):
		c.reject(path, "must contain only printable characters")
	}
}

func (c *validator) texts(path string, items []string, limit int) {
	validateList(c, path, items, func(path, s string) {
		if s == "" {
			c.reject(path, "must not be empty")
		}
		c.text(path, s, limit)
	})
}

func (c *validator) days(path string, n uint32) {
	if n > DaysMax {
		c.reject(path, fmt.Sprintf("must be at most %d years", DaysMax/DaysPerYear))
	}
}

func validateList[T comparable](c *validator, path string, items []T, check func(path string, t T)) {
	if len(items) > ListMax {
		c.reject(path, fmt.Sprintf("must have at most %d items", ListMax))
		return
	}
	for i, t := range items {
		check(itemPath(path, i), t)
		if slices.Contains(items[:i], t) {
			c.reject(itemPath(path, i), "must not be listed twice")
		}
	}
}

func oneOf[E ~string](c *validator, path string, word E, known []E, required bool) {
	if word == "" && !required || slices.Contains(known, word) {
		return
	}
	words := make([]string, len(known))
	for i, k := range known {
		words[i] = string(k)
	}
	c.reject(path, "must be one of "+strings.Join(words, ", "))
}

func itemPath(path string, i int) string { return path + "[" + strconv.Itoa(i) + "]" }
