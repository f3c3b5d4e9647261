package config

import (
	"fmt"
	"strconv"
	"strings"
)

// Vendor-defined values of CK_USER_TYPE. cryptoUser is Luna's CKU_CRYPTO_USER.
const (
	minVendorUserType = 0x80
	cryptoUser        = 0x80000001
)

// maxSerialBytes is the size of CK_TOKEN_INFO.serialNumber.
const maxSerialBytes = 16

// LogsIn returns hsm.login or its default.
func (c *HSMConfig) LogsIn() bool { return c.Login == nil || *c.Login }

// PromptsForPIN reports whether an operator must enter the PIN, because the HSM needs one and none is configured.
func (c *HSMConfig) PromptsForPIN() bool { return c.LogsIn() && c.PINPath() == "" }

func (c *HSMConfig) selectsBySerialOrSlot() bool { return c.TokenSerial != "" || c.Slot != nil }

// requiredLabel returns the label that the PKCS#11 token must have, or "" if any label is accepted.
func (c *HSMConfig) requiredLabel() string {
	if c.selectsBySerialOrSlot() && c.TokenLabel == defaultTokenLabel {
		return ""
	}
	return c.TokenLabel
}

// userType returns hsm.user_type as the value of hsm.Config.UserType.
func (c *HSMConfig) userType() (uint, error) {
	n, err := parseUserType(c.UserType)
	return n, inSetting("hsm.user_type", err)
}

func parseUserType(text string) (uint, error) {
	switch text {
	case "", "user":
		return 0, nil
	case "crypto-user":
		return cryptoUser, nil
	}
	n, err := strconv.ParseUint(text, 0, 32)
	if err != nil || n < minVendorUserType {
		return 0, fmt.Errorf("%q must be user, crypto-user or a vendor-defined number from 0x80 to "+
			"0xFFFFFFFF", text)
	}
	return uint(n), nil
}

// loginProblems validates the settings that select the PKCS#11 token and its user.
func (c *HSMConfig) loginProblems() (problems []error) {
	bad := func(key, problem string) {
		problems = append(problems, settingErrorf(key, "%s", problem))
	}
	if c.TokenLabel == "" && !c.selectsBySerialOrSlot() || len(c.TokenLabel) > 32 ||
		strings.TrimSpace(c.TokenLabel) != c.TokenLabel {
		bad("hsm.token_label", "must have 1 to 32 characters and no leading or trailing spaces")
	}
	if serial := c.TokenSerial; len(serial) > maxSerialBytes || strings.TrimSpace(serial) != serial {
		bad("hsm.token_serial", "must have at most 16 characters and no leading or trailing spaces")
	}
	userType, err := c.userType()
	if err != nil {
		problems = append(problems, err)
	}
	if !c.LogsIn() && (c.PINFile != "" || c.UserType != "") {
		bad("hsm.login", "must not be false if hsm.pin_file or hsm.user_type is set")
	}
	if !c.External() && (c.selectsBySerialOrSlot() || !c.LogsIn() || userType != 0) {
		bad("hsm.softhsm_dir", "cannot be combined with hsm.token_serial, hsm.slot, hsm.login or hsm.user_type")
	}
	return problems
}
