"""The Python counterpart of sdkuser/main.go: sdkuser.py encrypt|decrypt TEXT. Do not adapt it to later SDK versions."""

import sys

from cryptoserve_appliance import CryptoServe

crypto = CryptoServe(app_name="shop", environment="production", auto_register=False)
operation = crypto.decrypt_string if sys.argv[1] == "decrypt" else crypto.encrypt_string
print(operation(sys.argv[2], context="user-pii"))
