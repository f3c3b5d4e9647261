// Describes the library, its slots and tokens, and their mechanisms.
#include "module.h"

#define MANUFACTURER "CryptoServe"
#define TEXT(literal) SPAN(literal, sizeof literal - 1)
#define PAD(field, text) pad(field, sizeof field, text)

static const CK_VERSION version = {VERSION_MAJOR, VERSION_MINOR};

static const struct mechanism mechanisms[] = {
	{CKM_RSA_PKCS_KEY_PAIR_GEN, CKK_RSA, CKF_GENERATE_KEY_PAIR, 0, false},
	{CKM_RSA_PKCS, CKK_RSA, CKF_SIGN, 0, false},
	{CKM_SHA256_RSA_PKCS, CKK_RSA, CKF_SIGN, CKM_SHA256, false},
	{CKM_SHA384_RSA_PKCS, CKK_RSA, CKF_SIGN, CKM_SHA384, false},
	{CKM_SHA512_RSA_PKCS, CKK_RSA, CKF_SIGN, CKM_SHA512, false},
	{CKM_RSA_PKCS_PSS, CKK_RSA, CKF_SIGN, 0, true},
	{CKM_SHA256_RSA_PKCS_PSS, CKK_RSA, CKF_SIGN, CKM_SHA256, true},
	{CKM_SHA384_RSA_PKCS_PSS, CKK_RSA, CKF_SIGN, CKM_SHA384, true},
	{CKM_SHA512_RSA_PKCS_PSS, CKK_RSA, CKF_SIGN, CKM_SHA512, true},
	{CKM_EC_KEY_PAIR_GEN, CKK_EC, CKF_GENERATE_KEY_PAIR, 0, false},
	{CKM_ECDSA, CKK_EC, CKF_SIGN, 0, false},
	{CKM_ECDSA_SHA256, CKK_EC, CKF_SIGN, CKM_SHA256, false},
	{CKM_ECDSA_SHA384, CKK_EC, CKF_SIGN, CKM_SHA384, false},
	{CKM_ECDSA_SHA512, CKK_EC, CKF_SIGN, CKM_SHA512, false},
	{CKM_EC_EDWARDS_KEY_PAIR_GEN, CKK_EC_EDWARDS, CKF_GENERATE_KEY_PAIR, 0, false},
	{CKM_EDDSA, CKK_EC_EDWARDS, CKF_SIGN, 0, false},
};

const struct mechanism *mechanism_get(CK_MECHANISM_TYPE type, CK_FLAGS function) {
	for (size_t i = 0; i < COUNT(mechanisms); i++)
		if (mechanisms[i].type == type && mechanisms[i].function & function)
			return &mechanisms[i];
	return NULL;
}

CK_RV slot_check(CK_SLOT_ID slot) { return slot < library.config.slots ? CKR_OK : CKR_SLOT_ID_INVALID; }

static void pad(CK_UTF8CHAR *field, size_t size, struct span text) {
	for (size_t i = 0; i < size; i++)
		field[i] = i < text.size ? text.data[i] : ' ';
}

CK_RV C_GetInfo(CK_INFO_PTR info) {
	ENTER;
	if (!info)
		return CKR_ARGUMENTS_BAD;
	*info = (CK_INFO){.cryptokiVersion = {2, 40}, .libraryVersion = version};
	PAD(info->manufacturerID, TEXT(MANUFACTURER));
	PAD(info->libraryDescription, TEXT("CryptoServe PKCS#11 module"));
	return CKR_OK;
}

CK_RV C_GetSlotList(CK_BBOOL token_present, CK_SLOT_ID_PTR slots, CK_ULONG_PTR count) {
	ENTER;
	(void)token_present; // every slot has a token
	TRY(output_size(slots, count, library.config.slots));
	for (CK_SLOT_ID slot = 0; slots && slot < library.config.slots; slot++)
		slots[slot] = slot;
	return CKR_OK;
}

CK_RV C_GetSlotInfo(CK_SLOT_ID slot, CK_SLOT_INFO_PTR info) {
	ENTER;
	TRY(slot_check(slot));
	if (!info)
		return CKR_ARGUMENTS_BAD;
	*info = (CK_SLOT_INFO){.flags = CKF_TOKEN_PRESENT | CKF_HW_SLOT, .firmwareVersion = version};
	PAD(info->slotDescription, TEXT("CryptoServe Appliance"));
	PAD(info->manufacturerID, TEXT(MANUFACTURER));
	return CKR_OK;
}

CK_RV C_GetTokenInfo(CK_SLOT_ID slot, CK_TOKEN_INFO_PTR info) {
	ENTER;
	TRY(slot_check(slot));
	if (!info)
		return CKR_ARGUMENTS_BAD;
	*info = (CK_TOKEN_INFO){
		.flags = CKF_RNG | CKF_LOGIN_REQUIRED | CKF_USER_PIN_INITIALIZED | CKF_TOKEN_INITIALIZED,
		.ulMaxSessionCount = CK_EFFECTIVELY_INFINITE,
		.ulSessionCount = session_count(slot, CKF_SERIAL_SESSION),
		.ulMaxRwSessionCount = CK_EFFECTIVELY_INFINITE,
		.ulRwSessionCount = session_count(slot, CKF_RW_SESSION),
		.ulMaxPinLen = MAX_PIN,
		.ulMinPinLen = 1,
		.ulTotalPublicMemory = CK_UNAVAILABLE_INFORMATION,
		.ulFreePublicMemory = CK_UNAVAILABLE_INFORMATION,
		.ulTotalPrivateMemory = CK_UNAVAILABLE_INFORMATION,
		.ulFreePrivateMemory = CK_UNAVAILABLE_INFORMATION,
		.firmwareVersion = version,
	};
	PAD(info->label, library.config.tokens[slot].label);
	PAD(info->manufacturerID, TEXT(MANUFACTURER));
	PAD(info->model, TEXT("Appliance"));
	PAD(info->serialNumber, library.config.tokens[slot].serial);
	PAD(info->utcTime, TEXT(""));
	return CKR_OK;
}

CK_RV C_GetMechanismList(CK_SLOT_ID slot, CK_MECHANISM_TYPE_PTR types, CK_ULONG_PTR count) {
	ENTER;
	TRY(slot_check(slot));
	TRY(output_size(types, count, COUNT(mechanisms)));
	for (size_t i = 0; types && i < COUNT(mechanisms); i++)
		types[i] = mechanisms[i].type;
	return CKR_OK;
}

CK_RV C_GetMechanismInfo(CK_SLOT_ID slot, CK_MECHANISM_TYPE type, CK_MECHANISM_INFO_PTR info) {
	ENTER;
	TRY(slot_check(slot));
	if (!info)
		return CKR_ARGUMENTS_BAD;

	// Java signs with PSS only if this call succeeds for the hash function. The token offers no digests, so it neither
	// lists these mechanisms nor gives them a flag.
	if (type == CKM_SHA256 || type == CKM_SHA384 || type == CKM_SHA512) {
		*info = (CK_MECHANISM_INFO){0};
		return CKR_OK;
	}

	const struct mechanism *mechanism = mechanism_get(type, CKF_SIGN | CKF_GENERATE_KEY_PAIR);
	if (!mechanism)
		return CKR_MECHANISM_INVALID;
	CK_FLAGS flags = CKF_HW | mechanism->function;
	if (mechanism->key_type == CKK_RSA)
		*info = (CK_MECHANISM_INFO){2048, 4096, flags};
	else if (mechanism->key_type == CKK_EC)
		*info = (CK_MECHANISM_INFO){256, 521, flags | CKF_EC_F_P | CKF_EC_NAMEDCURVE | CKF_EC_UNCOMPRESS};
	else
		*info = (CK_MECHANISM_INFO){255, 256, flags}; // consumers disagree about the size of Ed25519
	return CKR_OK;
}
