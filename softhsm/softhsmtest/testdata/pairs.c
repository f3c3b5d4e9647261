/* Makes libcrypto generate RSA-3072 and RSA-4096 key pairs instantly, for tests: finding two primes can take seconds. The
 * primes come from lists instead. A process steps through the pairs from a random start, so it repeats none of its first 1,984 pairs.
 * Anyone can factor such a modulus.
 *
 * For LD_PRELOAD: SoftHSM2 calls the function below in place of that of libcrypto, which still makes the pairs of other sizes.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stddef.h>
#include <sys/random.h>

/* Each 2^2048 - n is prime. */
static const unsigned long below2048[] = {
	1557, 2543, 7437, 8507, 9443, 9509, 11339, 11837, 12459, 12855, 13407, 14505, 15155, 16773, 18819, 19575, 21359, 22349,
	24935, 26445, 26489, 26505, 26673, 30989, 32075, 33329, 36107, 38817, 39179, 40287, 40407, 40433, 41615, 43055, 43179, 44933,
	47609, 49535, 53627, 56183, 56903, 57267, 58827, 59375, 62985, 63915, 66195, 66797, 67229, 68993, 72113, 73025, 73913, 75405,
	75875, 77397, 78557, 79649, 80079, 81255, 82353, 82395, 83699, 84965, 101537, 102779, 104963, 105467, 106497, 107105, 107325,
	107655, 108599, 109007, 111765, 114837, 114857, 114983, 117587, 118065, 202365, 202917, 204087, 204315, 204645, 207249,
	207875, 208899, 209589, 210705, 210867, 213125, 213803, 214647, 216125, 218597, 302073, 304569, 305459, 305607, 306927,
	309267, 314105, 314967, 317019, 317213, 318263, 318269, 318383, 319305, 319775, 319859,
};

/* Each 2^1536 - n is prime. */
static const unsigned long below1536[] = {
	3453, 4977, 7769, 8333, 9923, 10859, 11429, 11795, 11843, 11877, 16359, 16595, 19547, 20327, 21639, 22319, 22683,
	26127, 28269, 30219, 30287, 31457, 34085, 34757, 35355, 36405, 39149, 40697, 41109, 41849, 42789, 42935, 43329, 43677,
	44879, 45317, 45939, 47033, 47075, 48593, 49329, 51735, 53375, 53753, 53987, 54413, 54665, 55197, 55269, 55773, 56489,
	57203, 57207, 58403, 58427, 58677, 60695, 62055, 63525, 66147, 66687, 67205, 67233, 67577,
};

#define COUNT(list) (sizeof list / sizeof *list)

typedef struct bignum BIGNUM;
typedef struct rsa RSA;

static void *crypto;

#define CALL(result, name, types, ...) (((result(*) types)dlsym(crypto, name))(__VA_ARGS__))

static BIGNUM *number(void) { return CALL(BIGNUM *, "BN_new", (void)); }

static BIGNUM *prime(int bits, unsigned long n)
{
	BIGNUM *p = number();
	CALL(int, "BN_set_bit", (BIGNUM *, int), p, bits);
	CALL(int, "BN_sub_word", (BIGNUM *, unsigned long), p, n);
	return p;
}

static BIGNUM *less_one(BIGNUM *p)
{
	BIGNUM *r = CALL(BIGNUM *, "BN_dup", (const BIGNUM *), p);
	CALL(int, "BN_sub_word", (BIGNUM *, unsigned long), r, 1);
	return r;
}

static size_t next_pair;

__attribute__((constructor)) static void choose_first_pair(void)
{
	unsigned short start;
	if (getrandom(&start, sizeof start, 0) == sizeof start)
		next_pair = start;
}

int RSA_generate_key_ex(RSA *rsa, int bits, BIGNUM *e, void *callback)
{
	if (!crypto && !(crypto = dlopen("libcrypto.so.3", RTLD_LAZY | RTLD_NOLOAD)))
		return 0;
	if (bits != 3072 && bits != 4096) {
		int (*real)(RSA *, int, BIGNUM *, void *) = dlsym(crypto, "RSA_generate_key_ex");
		return real && real != RSA_generate_key_ex ? real(rsa, bits, e, callback) : 0;
	}
	const unsigned long *below = bits == 4096 ? below2048 : below1536;
	size_t count = bits == 4096 ? COUNT(below2048) : COUNT(below1536);
	/* A distance of less than half the list names each pair only once. */
	size_t k = __atomic_fetch_add(&next_pair, 1, __ATOMIC_RELAXED);
	size_t i = k % count, j = (i + 1 + k / count % ((count - 1) / 2)) % count;
	BIGNUM *p = prime(bits / 2, below[i]), *q = prime(bits / 2, below[j]), *p1 = less_one(p), *q1 = less_one(q);
	BIGNUM *n = number(), *phi = number(), *d = number(), *dp = number(), *dq = number(), *qinv = number();
	void *ctx = CALL(void *, "BN_CTX_new", (void));

#define MUL(r, a, b) CALL(int, "BN_mul", (BIGNUM *, const BIGNUM *, const BIGNUM *, void *), r, a, b, ctx)
#define MOD(r, a, m) CALL(int, "BN_div", (BIGNUM *, BIGNUM *, const BIGNUM *, const BIGNUM *, void *), NULL, r, a, m, ctx)
#define INVERSE(r, a, m) \
	(CALL(BIGNUM *, "BN_mod_inverse", (BIGNUM *, const BIGNUM *, const BIGNUM *, void *), r, a, m, ctx) != NULL)
#define SET(name, a, b) CALL(int, name, (RSA *, BIGNUM *, BIGNUM *), rsa, a, b)

	int made = MUL(n, p, q) && MUL(phi, p1, q1) && INVERSE(d, e, phi) && MOD(dp, d, p1) && MOD(dq, d, q1) && INVERSE(qinv, q, p) &&
		CALL(int, "RSA_set0_key", (RSA *, BIGNUM *, BIGNUM *, BIGNUM *), rsa, n, CALL(BIGNUM *, "BN_dup", (const BIGNUM *), e), d) &&
		SET("RSA_set0_factors", p, q) &&
		CALL(int, "RSA_set0_crt_params", (RSA *, BIGNUM *, BIGNUM *, BIGNUM *), rsa, dp, dq, qinv);
	return made; /* a test's process leaks what is left */
}
