"""The management commands, which need "cryptoserve_appliance.django" in INSTALLED_APPS."""
